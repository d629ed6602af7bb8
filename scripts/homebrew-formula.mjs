// Usage: homebrew-formula.mjs ARCHIVE REPOSITORY_URL TAG
// Prints the Homebrew formula for the macOS archive of a GitHub release.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { root } from './lib/checkout.mjs';
import { summary } from './package/system-package.mjs';

if (process.argv.length !== 5) {
  process.stderr.write('usage: homebrew-formula.mjs ARCHIVE REPOSITORY_URL TAG\n');
  process.exit(2);
}
const [archive, repository, tag] = process.argv.slice(2);
const { version, license, bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const url = `${repository}/releases/download/${encodeURIComponent(tag)}/${encodeURIComponent(basename(archive))}`;
const digest = createHash('sha256').update(readFileSync(archive)).digest('hex');

/** Ruby interpolates after `#` in double quotes. */
const quote = (text) => JSON.stringify(text).replaceAll('#', '\\#');

const executables = Object.keys(bin).map((name) => `libexec/${quote(`bin/${name}`)}`);

process.stdout.write(`class Paddock < Formula
  desc ${quote(summary)}
  homepage ${quote(repository)}
  url ${quote(url)}
  version ${quote(version)}
  sha256 ${quote(digest)}
  license ${quote(license)}

  depends_on arch: :arm64
  depends_on :macos
  depends_on "qemu"

  def install
    libexec.install "bin", "lib"
    bin.install_symlink ${executables.join(', ')}
    man1.install Dir["share/man/man1/*"]
    bash_completion.install "share/bash-completion/completions/paddock"
    fish_completion.install "share/fish/vendor_completions.d/paddock.fish"
    zsh_completion.install "share/zsh/site-functions/_paddock"
  end

  test do
    system bin/"paddock", "init", "--image", "u24"
    assert_match "create", shell_output("#{bin}/paddock plan")
  end
end
`);
