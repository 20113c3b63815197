"""Measure how different two colors look, with normal color vision and with each kind of color blindness."""

from functools import cache

import numpy as np
from matplotlib.colors import to_rgb

# Machado, Oliveira and Fernandes (2009), at full severity, for linear RGB
VISIONS = {
    "normal": np.eye(3),
    "protanopia": np.array([[0.152, 1.053, -0.205], [0.115, 0.786, 0.099], [-0.004, -0.048, 1.052]]),
    "deuteranopia": np.array([[0.367, 0.861, -0.228], [0.280, 0.673, 0.047], [-0.012, 0.043, 0.969]]),
    "tritanopia": np.array([[1.256, -0.077, -0.179], [-0.078, 0.931, 0.148], [0.005, 0.691, 0.304]]),
}
TO_CONES = np.array([[0.4122, 0.5363, 0.0514], [0.2119, 0.6807, 0.1074], [0.0883, 0.2817, 0.6300]])
TO_OKLAB = np.array([[0.2105, 0.7936, -0.0041], [1.9780, -2.4286, 0.4506], [0.0259, 0.7828, -0.8087]])
TO_LUMINANCE = np.array([0.2126, 0.7152, 0.0722])


def linear(color):
    channels = np.array(to_rgb(color))
    return np.where(channels <= 0.04045, channels / 12.92, ((channels + 0.055) / 1.055) ** 2.4)


@cache
def oklab(color, vision="normal"):
    return TO_OKLAB @ np.cbrt(TO_CONES @ np.clip(VISIONS[vision] @ linear(color), 0, 1))


def distance(first, second, vision="normal"):
    """Return the distance in Oklab, where black to white is 100 and about 2 is just noticeable."""
    return 100 * np.linalg.norm(oklab(first, vision) - oklab(second, vision))


def worst_distance(first, second):
    """Return the distance for the readers to whom the colors look most alike."""
    return min(distance(first, second, vision) for vision in VISIONS)


def hue_difference(first, second):
    """Return the angle between two hues, in degrees."""
    return abs(np.angle(complex(*oklab(first)[1:]) / complex(*oklab(second)[1:]), deg=True))


def contrast(first, second):
    """Return the contrast ratio of two colors, from 1 to 21 (WCAG 2)."""
    darker, lighter = sorted(TO_LUMINANCE @ linear(color) for color in (first, second))
    return (lighter + 0.05) / (darker + 0.05)
