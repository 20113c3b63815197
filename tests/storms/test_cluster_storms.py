"""After a storm in which single nodes of a cluster die, nothing that was confirmed is lost, and the ledger is right.

They run at night; tests/brokers/test_cluster.py kills the nodes one by one. Many of them:
``python3 -m labkit test --night tests/storms/test_cluster_storms.py --storms 200 -n 2``.
"""

import pytest
from support.storms.cluster_storm import ClusterStorm
from test_storms import outlast

STORMS = 1


@pytest.mark.night
@pytest.mark.timeout(600)
def test_a_storm_that_kills_nodes_loses_nothing(cluster, seed, capsys):
    outlast(ClusterStorm(seed), cluster, capsys)
