"""List all versions of the programs that lessons write, to recognise the ones that a learner has changed."""

DIGESTS = {  # by lesson
    "00": "3927b2dbf643 5d2e1da8eaea 5e26e3f66b12 60293b2c3474 702ecf01577c 8ae591327fe5 98241fc17a1e"
    " f944c3ffc048 15991a93836d 59f030b53213",
    "01": "75437ce2c13a 8bb05478a2e3 0d2362ae581e 373d91375ac9 e0a7095738d0 f4eb8165c1a3",
    "02": "d5c80c35df14 ee274822a654 f75b2990616f",
    "03": "0e5fe9288069 4b3b81360844 79b3e1bdf251 d23b4c9f2307 ec938cd5a1fb eb12fd93932f",
    "03b": "11299a3d51b3 50cad5598624 5510d5fcd4a7 a5c3084d1e67",
    "04": "08912d10a449 130514f0fc8b 2b49cded08b0 3f67a3c98309 5f7b1437ce59 7df1b451c7b0 952f70fca365"
    " 9ac8b90f7927 db9e315531cc fac0ea70639a ce16abbfcdec 31e6927f7c39 dbe145c5c412",
    "05": "fdffce051c58 f633368aa40b 4e45754ffe74 5f0637ec0e3c 89be3ad67de6 d5c711423df3",
    "06": "001de3664866 076d3cb9ac37 115e1f5d5c54 26330516eefc 4e3842d5f0aa 534661fb31a2 58ce3e125101"
    " 60442a5dd539 688f7350edfb 896820668c27 e1e84e383aeb",
    "07": "4075bf76fc34 7707cac835bc 7eba8fa5c822 9e87e0d253fc a92633c472a2 d87f9310af5a ddb700bc6a16"
    " 99c4345b16ed a29b83b7d185 c046ade6d89b",
    "11": "195ced74ffdc 1f3f3f6ff1c8 248d1a906291 71acaccfed41 9b09a0866359 b3873ef4f1ec c9319bcee719"
    " ed9654ac7f09 09ba2fab3e03 ce9c99ccfa36 f00ce5cd1c27 39e3ec3f4d39",
}

LESSONS = {digest: lesson for lesson, digests in DIGESTS.items() for digest in digests.split()}
"""The lesson that a program comes from, by its digest (``labkit.lesson.kept_programs.digest``)."""
