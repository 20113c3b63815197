"""JupyterLab, slides and other pages, as a browser or an anonymous visitor gets them."""
