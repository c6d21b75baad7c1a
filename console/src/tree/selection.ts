// SPDX-License-Identifier: Apache-2.0

/** Longer runs of selected snapshots appear in the URL as their two ends. */
const LONGEST_LIST = 8;

/** The URL parameters for a selection among `names`. */
export function encodeSelection(selection: Set<string>, names: string[]) {
  const encoded = { select: [] as string[], from: [] as string[], to: [] as string[] };
  let run: string[] = [];
  for (const name of [...names, undefined]) {
    if (name !== undefined && selection.has(name)) {
      run.push(name);
      continue;
    }
    if (run.length > LONGEST_LIST) {
      encoded.from.push(...run.slice(0, 1));
      encoded.to.push(...run.slice(-1));
    } else {
      encoded.select.push(...run);
    }
    run = [];
  }
  return encoded;
}

/** The selected names that still exist. A range that has lost an end selects nothing. */
export function decodeSelection(params: URLSearchParams, names: string[]): Set<string> {
  const ends = params.getAll("to");
  const ranges = params.getAll("from").flatMap((from, index) => {
    const first = names.indexOf(from);
    return first < 0 ? [] : names.slice(first, names.indexOf(ends[index] ?? "") + 1);
  });
  return new Set([...params.getAll("select").filter((name) => names.includes(name)), ...ranges]);
}
