import { inLab, plain } from '../implement.ts';
import { buildImage, cached, describeImage, importImage, pullImages, updateImages, withCache } from './cache.ts';
import { commitImage } from './commit.ts';

export const work = {
  ...plain({
    'image info': describeImage,
    'image pull': pullImages,
    'image update': updateImages,
    update: updateImages,
    'image build': buildImage,
    'image rm': (request, context) =>
      withCache(request, context, ({ images, selectors, arch }) => images.remove({ ...request, selectors, arch })),
  }),
  ...inLab({
    'image list': ({ images }) => images.list(),
    'image commit': async (ports, request) => cached(await commitImage(ports, request), ports.resources.arch()),
    'image prune': ({ images }, request) => images.prune(request),
  }),
  'image import': importImage,
};
