import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { basename, dirname } from 'node:path';
import { pipeline } from 'node:stream';

/**
 * A loopback server for PADDOCK_MIRROR, with range support. Content is a Buffer, a string or `{ file }`. Paths are
 * `/HOST/PATH`. The layouts are written out here and do not come from the catalog that they test.
 */
export async function startMirror({ tls } = {}) {
  const files = new Map();
  const scripts = new Map();
  const requests = [];

  function serve(request, response) {
    const content = files.get(request.url);
    if (content === undefined) return void response.writeHead(404).end('not found');
    const size = content.file ? statSync(content.file).size : Buffer.byteLength(content);
    const start = Number(/^bytes=(\d+)-$/.exec(request.headers.range ?? '')?.[1] ?? 0);
    if (start > 0 && start >= size) return void response.writeHead(416, { 'content-range': `bytes */${size}` }).end();
    if (start > 0) response.setHeader('content-range', `bytes ${start}-${size - 1}/${size}`);
    response.writeHead(start > 0 ? 206 : 200, { 'content-length': size - start });
    if (content.file) pipeline(createReadStream(content.file, { start }), response, () => undefined);
    else response.end(Buffer.from(content).subarray(start));
  }

  function handle(request, response) {
    requests.push({ path: request.url, ...request.headers });
    (scripts.get(request.url)?.shift() ?? serve)(request, response);
  }

  const server = tls ? createTlsServer(tls, handle) : createServer(handle);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `${tls ? 'https' : 'http'}://127.0.0.1:${server.address().port}`,
    server,
    files,
    requests,
    serve,
    /** Answers the next requests for `path` with these handlers, one each. */
    script: (path, ...handlers) => void scripts.set(path, handlers),
    /** Publishes only the family's latest image and its checksum file. Returns the image's path. */
    async publish(family, content, arch = 'amd64') {
      const { image, list, algorithm = 'sha256', format } = layout(family, arch);
      const hash = createHash(algorithm);
      for await (const chunk of content.file ? createReadStream(content.file) : [content]) hash.update(chunk);
      files.set(image, content);
      files.set(list.startsWith('/') ? list : `${dirname(image)}/${list}`, format(hash.digest('hex'), basename(image)));
      return image;
    },
    async close() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function layout(family, arch) {
  const [, distribution, n] = /^([a-z]+)(\d*)$/.exec(family);
  const ubuntu = { u18: 'bionic', u20: 'focal', u22: 'jammy', u24: 'noble', u26: 'resolute' };
  const codename = { ...ubuntu, d11: 'bullseye', d12: 'bookworm', d13: 'trixie' }[family];
  const cpu = { amd64: 'x86_64', arm64: 'aarch64' }[arch];
  const fedora = `/download.fedoraproject.org/pub/fedora/linux/releases/44/Cloud/${cpu}/images/Fedora-Cloud-Base-Generic-44-1.7.${cpu}.qcow2`;
  return {
    u: {
      image: `/cloud-images.ubuntu.com/releases/${codename}/release/ubuntu-${n}.04-server-cloudimg-${arch}.img`,
      list: 'SHA256SUMS',
      format: (hex, file) => `${'0'.repeat(64)} *${file}.manifest\n${hex} *${file}\n`,
    },
    d: {
      image: `/cloud.debian.org/images/cloud/${codename}/latest/debian-${n}-generic-${arch}.qcow2`,
      list: 'SHA512SUMS',
      algorithm: 'sha512',
      format: (hex, file) => `${hex}  ${file}\n`,
    },
    el: {
      image: `/dl.rockylinux.org/pub/rocky/${n}/images/${cpu}/Rocky-${n}-GenericCloud-Base.latest.${cpu}.qcow2`,
      list: 'CHECKSUM',
      format: (hex, file) => `# ${file}: 1 bytes\nSHA256 (${file}) = ${hex}\n`,
    },
    alma: {
      image: `/repo.almalinux.org/almalinux/${n}/cloud/${cpu}/images/AlmaLinux-${n}-GenericCloud-latest.${cpu}.qcow2`,
      list: 'CHECKSUM',
      format: (hex, file) => `${hex}  ${file}\n`,
    },
    cs: {
      image: `/cloud.centos.org/centos/${n}-stream/${cpu}/images/CentOS-Stream-GenericCloud-${n}-latest.${cpu}.qcow2`,
      list: 'CHECKSUM',
      format: (hex, file) => `# ${file}: 1 bytes\nSHA256 (${file}) = ${hex}\n`,
    },
    fedora: {
      image: fedora,
      list: '/fedoraproject.org/releases.json',
      format: (hex) =>
        JSON.stringify(
          ['45 Beta', '43', '44'].map((version) => ({
            version,
            arch: cpu,
            variant: 'Cloud',
            subvariant: 'Cloud_Base',
            link: `https:/${fedora.replaceAll('44', version.slice(0, 2))}`,
            sha256: version === '44' ? hex : '0'.repeat(64),
          })),
        ),
    },
  }[distribution];
}
