"""Tell how a text file that a spreadsheet or an editor saved is encoded."""

lazy import chardet

# Numbers and dates are the same in all of Windows' code pages, and a short table is too little to tell those apart.
ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "cp1252"]


def encoding_of(content: bytes) -> str:
    """Return the one of ``ENCODINGS`` that fits a file's content, or its beginning."""
    guess = chardet.detect(content, include_encodings=ENCODINGS, no_match_encoding="cp1252")
    return guess["encoding"] or "utf-8"
