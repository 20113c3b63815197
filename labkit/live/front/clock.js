// Put the picture's clock into words. After a speed-up, it shows the workload's own time, and says so.

// [name, seconds, the time in seconds from which it is used], with the same limits as in the verdicts.
const CLOCK_UNITS = [["days", 86400, 172800], ["h", 3600, 7200], ["min", 60, 600], ["s", 1, 0]];

// Return the text for this many real seconds of a scene.
export function clockText(scene, seconds) {
  // A lane that hasn't started doesn't know its speed-up yet.
  const runs = scene.lanes?.filter((lane) => lane.published || lane.speedUp !== 1) ?? [scene];
  const speedUps = [...new Set(runs.map((run) => run.speedUp ?? 1))];
  if (speedUps.length > 1) return `${seconds.toFixed(1)} s of real time`;
  const [speedUp = 1] = speedUps;
  if (speedUp === 1) return `${seconds.toFixed(1)} s`;
  const own = Math.max(0, seconds * speedUp);
  const [name, length] = CLOCK_UNITS.find(([, , from]) => own >= from);
  const change = speedUp > 1 ? "sped up" : "slowed to";
  return `${(own / length).toFixed(1)} ${name} (${change} ${speedUp.toLocaleString("en-US")}×)`;
}
