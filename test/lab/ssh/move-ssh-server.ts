/** Shell text that moves the SSH server of a mini guest for good. The other server has its own host key. */
export function moveSshServer(port: number, { otherServerOn }: { otherServerOn?: number } = {}): string {
  const server = (key: string, name: string, on: number) =>
    `echo "::respawn:/usr/bin/dropbear -F -E -s -g -r /etc/dropbear/${key} -P /run/${name}.pid -p ${on}" >>/etc/inittab`;
  const other = [
    '[ -e /etc/dropbear/other ] || dropbearkey -t ed25519 -f /etc/dropbear/other >/dev/null',
    server('other', 'other', otherServerOn),
  ];
  const commands = [
    'sed -i /dropbear/d /etc/inittab',
    'kill -HUP 1',
    'sleep 1',
    'kill $(cat /run/dropbear.pid /run/other.pid 2>/dev/null) 2>/dev/null',
    'sleep 1',
    ...(otherServerOn === undefined ? [] : other),
    server('host_key', 'dropbear', port),
    'kill -HUP 1',
    ...[port, otherServerOn ?? port].map((each) => `until netstat -ltn | grep -q ":${each} "; do sleep 0.2; done`),
  ];
  return `sudo sh -c '${commands.join('; ')}'`;
}
