"""The experiments of earlier releases that differ from today's, but that the lab's answers still describe.

Courses keep the lessons of the release they were made with, so these don't count as a teacher's adaptations.
"""

# Results of ``originals.experiment_digest``, by the lesson and the cell that reports the experiment
_DIGESTS = {
    ("01", "compute-outcome"): ["5a1fc27a21b8", "ad4ba3f2051c", "d623f5f90e32"],
    ("01", "joins-outcome"): ["812e7a0723c9", "e0d748426938", "be42f3486093"],
    ("01", "look-there"): ["197d5b9c7b48", "ba2919d3cae4", "4a0452622c62"],
    ("01", "more-outcome"): ["f49152a72234", "928b2452338c", "85a74eabb6bb"],
    ("01", "rare-outcome"): ["942eb139a528", "a7fbf36e8bf7", "bfe7ec1b05f9"],
    ("01", "restart-outcome"): ["b7095d20a6df", "4944093da3bf", "7a2a44b556a7"],
    ("01", "surprise-outcome"): ["85d0699973d5", "eae34f43e64e", "24784ce08b90"],
    ("01", "who-outcome"): ["1e5966fd963e", "3a3cef217a05"],
    ("03", "kill-claims"): ["44577a8ebd5e"],
    ("04", "own-outcome"): ["c11cf7174f85"],
    ("04", "restart-outcome"): ["df1cf2a19825", "d5712f58d7ae"],
    ("05", "compute-outcome"): ["75c6a0f5cf11", "f446eb7dea99", "259a8979aaff"],
    ("05", "crash-outcome"): ["8b7662f62385", "dd46376de198", "6e9f4085fb8a"],
    ("05", "global-outcome"): ["0cac9c8f6571", "d9237c506400", "11e0214b225f"],
    ("05", "look-run"): ["2cf9d92acdd8", "391cc922c617", "b5f1f599911e"],
    ("05", "prefetch-outcome"): ["55cbcb9ed82e", "71972f6dd50c"],
    ("05", "puzzle-outcome"): ["5a34cd055f8a", "a0d38f250dd8", "56b498caee4d"],
    ("05", "speeds-outcome"): ["1c9c081ec4cc", "237ff7e06edd", "058bd7299f77"],
    ("05", "sweep-outcome"): ["e8b1e4d9efa5", "5218027da208", "77b4c893019c"],
    ("05", "third-outcome"): ["8ee0890c2585", "60fc0e0521ba", "f9ccdcea7669"],
    ("05", "where-outcome"): ["33deea3f4d9a", "bcc274491ab9", "1eee99916ee4"],
    ("14", "reveal-night"): ["19ad552ef0a0"],
    ("lecture", "durability-outcome"): ["f0b5d3385f3c"],
    ("lecture", "fair-outcome"): ["b50e2c448a42"],
    ("lecture", "lost-outcome"): ["cffdee67caac"],
    ("lecture", "manual-ack-outcome"): ["01d667553332"],
    ("lecture", "round-robin-outcome"): ["d12fc796eb49"],
}
RELEASED_EXPERIMENTS = {digest for digests in _DIGESTS.values() for digest in digests}
