from labkit import Lab, Strategy, charts, live, tasks
from labkit.compare import Fault

lab = Lab("playground")
strategies = [
    Strategy.named("round-robin"),
    Strategy(prefetch=2, concurrency=2),
]
workload = tasks.from_costs("2s, 500ms, 2s, 500ms, 4x1s", seconds_per_dot=0.1)
with live.watch(lab):
    results = lab.compare(
        strategies,
        workload,
        workers=2,
        seconds_per_dot=0.1,
        faults=[Fault("crash", "worker-2", after=0.7)],
        title="Custom costs",
    )
print(results)
charts.comparison(results)
