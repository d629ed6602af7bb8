// The gateway of the inventory network, which nodes with `vm_default_route: inventory` use for outbound traffic.

/**
 * An unused address of the management subnet, so that the gateway takes none from the lab. Guests store it, and QEMU
 * derives the gateway's MAC address from it.
 */
export const gatewayAddress = '10.0.2.4';

/** QEMU insists on an address for its DNS proxy, although guests use that of their management NIC. */
export const gatewayNetdev = { type: 'user', host: gatewayAddress, dns: '10.0.2.5', ipv6: false };

/** Precedes `GATEWAY:ADDRESS` in the chassis asset tag, from which qemu/guest/boot-route.sh reads the default route. */
export const routeTag = 'paddock-route:';

/** The chassis version of a VM with a `vm_internet` list, whose guest sends its DNS queries through the gateway. */
export const filterTag = 'paddock-filter';
