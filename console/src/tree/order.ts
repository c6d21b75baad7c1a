// SPDX-License-Identifier: Apache-2.0

type Node = { id: string; parent?: string | null; created: string };

/** Sorts by date, but no node follows its descendants. In `nodes`, each follows its parent. */
export function newestFirst<N extends Node>(nodes: N[]) {
  const ranks = new Map<string, number>();
  for (const { id, parent, created } of nodes) {
    ranks.set(id, Math.max(Date.parse(created), ranks.get(parent ?? "") ?? 0));
  }
  return nodes.toSorted((a, b) => (ranks.get(a.id) ?? 0) - (ranks.get(b.id) ?? 0)).reverse();
}

/** Moves the times that a wrong clock has given next to their neighbours. `times` is oldest first. */
export function plausibleTimes(times: number[], now: number) {
  let next = now;
  const bounded = times.toReversed().map((time) => {
    next = time > now ? next : time;
    return next;
  });
  let previous = 0;
  return bounded.reverse().map((time) => {
    previous = Math.max(previous, time);
    return previous;
  });
}
