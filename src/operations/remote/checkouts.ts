// Serves the user's checkouts to an operation on a server. A server can name only those of the user's own manifest.
import { type Checkout, knownCheckouts } from '../../core/checkouts/model.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import type { CheckoutSpec } from '../../core/spec/spec.ts';
import type { CheckoutFunctions } from '../../lab/remote/protocol.ts';
import type { Checkouts } from '../../ports/checkouts.ts';

/** Returns the manifest that the command applies. Without one, `mayRead` selects the project's manifest. */
type ManifestSource = (mayRead: boolean) => Promise<LoadedManifest | undefined>;

/** Only a command that applies the manifest sends files. The caller ends the `archives`. */
export function serveCheckouts(
  checkouts: Checkouts,
  manifest: ManifestSource,
  archives: AsyncIterator<Result<Uint8Array>>[],
): CheckoutFunctions {
  const find = async ({ host, guest }: CheckoutSpec, mayRead = true): Promise<Checkout | undefined> => {
    const known = (await manifest(mayRead))?.desired.nodes.flatMap(({ spec }) => knownCheckouts(spec));
    return known?.find((each) => each.host === host && each.guest === guest);
  };
  const problem = 'is sent to a server only by a command that applies its manifest, such as up';
  return {
    async openCheckout(checkout) {
      const own = await find(checkout, false);
      if (own === undefined) return fail(failure('checkout_unusable', { path: checkout.host, problem }));
      const checked = await checkouts.check(own);
      if (!checked.ok) return checked;
      const source = (await manifest(false))?.source;
      const archive = checkouts.pack(own, { manifests: source?.kind === 'file' ? [source.path] : [] });
      return ok({ ...checked.value, id: archives.push(archive[Symbol.asyncIterator]()) - 1 });
    },
    async readCheckout(id) {
      const chunk = await archives[id]?.next();
      return chunk?.done === false ? chunk.value : ok(null);
    },
    async readCheckoutSettings(checkout) {
      const own = await find(checkout);
      return own ? checkouts.readSettings(own) : [];
    },
    async findUnfetched(surveyed) {
      const checkout = (await find(surveyed.checkout)) ?? { ...surveyed.checkout, host: null };
      return checkouts.findUnfetched({ ...surveyed, checkout });
    },
  };
}
