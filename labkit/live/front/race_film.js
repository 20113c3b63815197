// Combine recorded runs into one film. Each run is recorded by itself, starting at its first task, so any of them can
// be played together, whether they ran at the same time or not.

const RACE_LINGER = 1.7;  // seconds after the last change, in which the tasks reach their places

// Return a scene that holds these films, like the one with which the kernel ends a race.
export function raceOf(films) {
  const { title, caption } = films[0] ?? { title: "", caption: "" };
  const length = Math.max(0, ...films.map((film) => film.scenes.at(-1).t));
  return { film: "race", take: 0, t: 0, until: length + RACE_LINGER, title, caption, films };
}

// Return the scenes that a scene stands for: only itself, unless it holds the `films` of a finished race.
export function unfold(packed) {
  if (!packed.films) return [packed];
  const { film, take, t: start, until, title, caption, films } = packed;
  const reels = films.map(({ scenes, legend }) => scenes.map((scene) => ({ ...scene, legend, t: start + scene.t })));
  const times = [...new Set([start, ...reels.flat().map((scene) => scene.t)])].sort((a, b) => a - b);
  const cursors = reels.map(() => 0);
  return times.map((t) => {
    const lanes = reels.map((reel, index) => {
      while (reel[cursors[index] + 1]?.t <= t) cursors[index] += 1;
      return reel[cursors[index]];
    });
    return {
      film, take, t, until, title, caption, lanes,
      at: t - start,
      now: Math.max(0, ...lanes.map((lane) => lane.now)),
      running: lanes.some((lane) => lane.running),
      final: t === times.at(-1),
      published: lanes.length,
      legend: films[0]?.legend,
      say: lanes.map((lane) => lane.say).join(" "),
    };
  });
}
