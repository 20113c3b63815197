"""Optional parts for teachers: a ``classroom``, a ``course`` of their own, and its ``site`` on the web.

They build on the lessons and on the center of the lab, which never import them.
"""
