// The connection variables that keep Ansible from dialing an inventory address on the real network.

export const loopbackRoute = {
  ansible_connection: 'ssh',
  ansible_ssh_host: '127.0.0.1',
  // These clear a jump host or a password that is meant for the real machines.
  ansible_ssh_common_args: '',
  ansible_ssh_extra_args: '',
  ansible_ssh_pass: '',
  ansible_ssh_password: '',
};

const failingProxy = '-F /dev/null -o ProxyCommand=false';

/** pytest-testinfra reads only the extra arguments. */
export const blockedRoute = { ...loopbackRoute, ansible_ssh_args: failingProxy, ansible_ssh_extra_args: failingProxy };

/** Any group or host can override a variable of `all`. ssh also refuses port 0, so one override is not enough. */
export const blockedByDefault = { ...blockedRoute, ansible_ssh_port: 0 };
