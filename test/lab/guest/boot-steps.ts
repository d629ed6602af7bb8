/** The steps of `doctor --boot`, in the order of its report. */
export const bootSteps = [
  'host',
  'image',
  'boot',
  'network',
  'data disk',
  'share',
  'provision',
  'resize',
  'snapshot',
  'clone',
  'purge',
];
