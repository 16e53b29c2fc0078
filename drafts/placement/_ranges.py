"""The ranges of IP addresses that are not public."""

from ipaddress import IPv4Network, ip_network

PRIVATE = (IPv4Network("10.0.0.0/8"), IPv4Network("172.16.0.0/12"))
"""The address pools for networks. The second is only used if the first is full, as Docker often uses parts of it."""
LOCAL_RANGES = (*PRIVATE, *map(ip_network, ("192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "fc00::/7")))
"""Private, link-local and carrier-grade NAT addresses."""
