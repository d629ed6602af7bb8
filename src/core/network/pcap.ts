// The pcap file format, for Ethernet frames with timestamps in microseconds. All numbers are little-endian.

export const pcapRecordHeaderBytes = 16;

const magic = 0xa1_b2_c3_d4;
const snapLength = 262_144;
const ethernetLinkType = 1;

export function pcapFileHeader(): Uint8Array {
  const view = new DataView(new ArrayBuffer(24));
  view.setUint32(0, magic, true);
  view.setUint16(4, 2, true);
  view.setUint16(6, 4, true);
  view.setUint32(16, snapLength, true);
  view.setUint32(20, ethernetLinkType, true);
  return new Uint8Array(view.buffer);
}

export function writePcapRecordHeader(bytes: Uint8Array, offset: number, timeMs: number, frameBytes: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset + offset, pcapRecordHeaderBytes);
  view.setUint32(0, Math.floor(timeMs / 1000), true);
  view.setUint32(4, Math.floor((timeMs % 1000) * 1000), true);
  view.setUint32(8, frameBytes, true);
  view.setUint32(12, frameBytes, true);
}
