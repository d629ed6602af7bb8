import type { Failure, Result } from '../../core/errors/result.ts';
import {
  catalogJson,
  cleanupText,
  imageCachedText,
  imageInfoJson,
  imageInfoText,
  imageJson,
  imageListText,
  imageUpdateText,
} from '../../ui/images.ts';
import { type FinalOutcome, type Output, success } from '../../ui/outcomes.ts';
import type { View, Views } from '../render.ts';
import type { CachedImage } from './cache.ts';

const updateView: View<'image update'> = (results) =>
  batchOutcome(results, (updates) => ({
    json: {
      images: updates.map(({ image, previousDigest }) => ({
        ...imageJson(image),
        previousDigest,
        updated: previousDigest !== image.digest,
      })),
    },
    text:
      updates.map(({ image, previousDigest }) => imageUpdateText(image, previousDigest)).join('\n') ||
      'no downloaded images to update',
  }));

export const views: Views = {
  'image list': (listing, _request, { commandOptions }) =>
    success({
      json: {
        images: listing.images.map((image) => ({ ...imageJson(image), problem: image.problem })),
        damagedRecords: listing.damagedRecords,
        templates: listing.templates,
        catalog: catalogJson(),
      },
      text: imageListText(listing, commandOptions),
    }),
  'image info'({ found, arch }) {
    const image = imageInfoJson(found, arch);
    return success({ json: { image }, text: imageInfoText(image) });
  },
  'image pull': (results) =>
    batchOutcome(results, (pulled) => ({
      json: { images: pulled.map(({ image }) => imageJson(image)) },
      text: pulled.map(({ image, hostArch }) => imageCachedText(image, hostArch)).join('\n'),
    })),
  'image update': updateView,
  update: updateView,
  'image build': cachedView,
  'image import': cachedView,
  'image commit': cachedView,
  'image rm': (cleanup, { dryRun }) =>
    success({ json: { dryRun, ...cleanup }, text: cleanupText(cleanup, { dryRun }) }),
  'image prune': (cleanup, { dryRun }) =>
    success({ json: { dryRun, templates: [], ...cleanup }, text: cleanupText(cleanup, { dryRun }) }),
};

function cachedView({ image, hostArch }: CachedImage): FinalOutcome {
  return success({ json: { image: imageJson(image) }, text: imageCachedText(image, hostArch) });
}

/** Reports both the images that succeeded and the failures of the others. */
function batchOutcome<T>(results: readonly Result<T>[], render: (values: readonly T[]) => Output): FinalOutcome {
  const values = results.flatMap((each) => (each.ok ? [each.value] : []));
  const failures: readonly Failure[] = results.flatMap((each) => (each.ok ? [] : each.failures));
  if (failures.length === 0) return success(render(values));
  const status = failures.some(({ reason }) => reason === 'interrupted') ? 'cancelled' : 'partial';
  return { kind: 'failed', failures, report: values.length === 0 ? null : { status, ...render(values) } };
}
