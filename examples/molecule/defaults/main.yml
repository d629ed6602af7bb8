service_address: 10.10.10.100/24
service_address_interface: eth0
