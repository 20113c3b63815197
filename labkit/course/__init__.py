"""Create a teacher's course, make its version of each lesson the original, and check it: ``labkit course``.

A class's list of lessons shows each notebook's title, the bold sentence below it, and the minutes from a line such as
``**Time:** 20 min``, which may be translated.

Students also get the folder's other files, except for hidden files, symbolic links, programs that a cell writes, and
folders named ``backups``, ``mine``, ``runs``, ``site`` or ``venv``.
"""
