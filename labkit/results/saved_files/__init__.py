"""Write and read the files of saved comparisons and studies, without ever leaving half a result."""
