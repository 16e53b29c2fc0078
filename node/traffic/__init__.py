"""Records and limits the traffic of customer networks (``docs/reference/traffic.md``).

Begin with `_recorder`. It saves what the kernel has counted in the file of `_store`, which `read_traffic` reads.
`_mail` decides whether port 25 is open, and `_suspensions` cuts suspended apps off.
"""

__all__: list[str] = []
