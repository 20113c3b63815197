"""Teachers' courses, and checks of the website's wording."""
