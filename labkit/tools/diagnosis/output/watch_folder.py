"""Save a watch in a folder: its samples as they arrive, and its report at the end."""

import uuid
from pathlib import Path

from labkit.base.file_owners import FileKind, saved_with
from labkit.base.user_files import SaveError, check_destination, save_files
from labkit.tools.diagnosis.output.report_files import CHART_FILES, REPORT_FILE, report_contents
from labkit.tools.diagnosis.sample_file import SAMPLE_FILE
from labkit.tools.diagnosis.sampler import QueueSampler

REPORT_FILES = (REPORT_FILE, *CHART_FILES)
SAVED_WATCH = FileKind(
    "queue report",
    rb"\Atime,seconds,queue_ready,queue_unacknowledged,consumers,worker,",
    companions=lambda samples, _: saved_with(samples, REPORT_FILES),
    has_folder=True,
)


class WatchFolder:
    """The folder for a watch's files. Raises SaveError if they can't be saved there.

    Attributes:
        growing_file: The file to append samples to. An earlier watch's samples stay until this watch is saved.
    """

    def __init__(self, folder: Path) -> None:
        self._samples = folder / SAMPLE_FILE
        check_destination(self._samples, SAVED_WATCH, REPORT_FILES)
        self.growing_file = self._samples
        if self._samples.exists():
            self.growing_file = folder / f"samples-unfinished-{uuid.uuid4().hex[:8]}.csv"

    def save(self, sampler: QueueSampler) -> list[Path]:
        """Replace any earlier watch with this one, unless it has no samples. Return the paths that were written."""
        is_replacing = self.growing_file != self._samples
        if is_replacing and not sampler.samples:
            self.growing_file.unlink(missing_ok=True)
            return []
        contents = report_contents(sampler) if sampler.samples else {}
        try:
            save_files(self._samples, SAVED_WATCH, self.growing_file, contents)
        except SaveError as error:
            raise SaveError(
                f"{error.what} The samples so far are in {self.growing_file}.", do=error.do
            ) from error
        if is_replacing:
            self.growing_file.unlink()
        return [self._samples.with_name(name) for name in (*contents, SAMPLE_FILE)]
