"""Read and rewrite a CSV file that a spreadsheet may have saved, without changing its delimiter or its encoding."""

import codecs
import csv
import io
from pathlib import Path

from labkit.base.file_owners import FileKind
from labkit.base.user_files import save_files
from labkit.errors import UsageError

DELIMITERS = ",;\t"  # Excel uses a semicolon in countries with a decimal comma
# Excel's plain "CSV" is in the system's code page. This error handler carries such bytes through unchanged.
KEEP_BYTES = "surrogateescape"
CLASS_TABLE = FileKind("table")
LEFT_ALONE = "The file hasn't been changed. Choose another file name."


class CsvTable:
    """The table in ``file``, whose rows are identified by the column ``key``. A missing or empty file has no rows.

    Raises UsageError if the file can't be read, or doesn't have that column.
    """

    def __init__(self, file: Path, key: str) -> None:
        self.file = file
        if file.exists() and not file.is_file():
            raise UsageError(f"{file} isn't a regular file.", do="Name a CSV file, such as results.csv.")
        try:
            content = file.read_bytes() if file.exists() else b""
        except OSError as error:
            raise UsageError(f"{file} can't be read: {error.strerror}.", do=LEFT_ALONE) from error
        self.is_new = not content
        # Excel needs the byte order mark to recognize UTF-8.
        self._encoding = "utf-8-sig" if self.is_new or content.startswith(codecs.BOM_UTF8) else "utf-8"
        self._delimiter = DELIMITERS[0]
        self._rows = [[key]] if self.is_new else self._parse(content.decode(self._encoding, KEEP_BYTES), key)
        self._key = self.headings.index(key)
        width = max(map(len, self._rows))
        for row in self._rows:
            row.extend([""] * (width - len(row)))

    @property
    def headings(self) -> list[str]:
        """The cells of the first row."""
        return self._rows[0]

    def column(self, heading: str) -> int:
        """Return the position of a column, after adding it on the right if it's missing."""
        if heading not in self.headings:
            for row in self._rows:
                row.append("")
            self.headings[-1] = heading
        return self.headings.index(heading)

    def rows_for(self, name: str) -> list[list[str]]:
        """Return the rows with this name in the key column, after adding one at the bottom if there is none."""
        rows = [row for row in self._rows[1:] if row[self._key].strip() == name]
        if rows:
            return rows
        row = [""] * len(self.headings)
        row[self._key] = name
        self._rows.append(row)
        return [row]

    def save(self) -> None:
        """Replace the file in one step. Only this user can read a new file. Raises UsageError if that fails."""
        text = io.StringIO()
        csv.writer(text, delimiter=self._delimiter).writerows(self._rows)
        content = text.getvalue().encode(self._encoding, KEEP_BYTES)
        save_files(self.file, CLASS_TABLE, content, merged=True, private=True)

    def _parse(self, text: str, key: str) -> list[list[str]]:
        problem = f"its first row has no column named '{key}'"
        for delimiter in DELIMITERS:
            reader = csv.reader(io.StringIO(text, newline=""), delimiter=delimiter, strict=True)
            try:
                headings = next(reader, [])
                if key in headings:
                    self._delimiter = delimiter
                    return [headings, *reader]
            except csv.Error as error:
                if self._delimiter == delimiter and reader.line_num > 1:
                    problem = f"line {reader.line_num} isn't valid CSV ({error})"
        raise UsageError(
            f"{self.file} already exists and can't be updated, because {problem}.", do=LEFT_ALONE
        )
