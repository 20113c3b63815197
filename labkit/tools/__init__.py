"""Optional tools for engineers with a system of their own: ``judge``, ``plan`` and ``diagnosis``.

They build on the center of the lab, which never imports them.
"""
