"""What every chart is drawn with: its frame, input, size, colors, caption, labels and time axis."""
