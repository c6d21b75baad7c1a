// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import type { Part } from "../subject/undo";

export type Snapshot = { id: string; name: string };

type VmSnapshot = Pick<Schemas["VmSnapshot"], "name" | "snapshotIds">;

/**
 * The ids of the selected snapshots. Each has the ids of its VM snapshot on all disks, as they were
 * first known, so that no snapshot that is taken later joins the selection.
 */
export type Selection = ReadonlyMap<string, string[] | undefined>;

/** A longer selection is not in the URL, and ends with a reload. */
const MOST_IN_URL = 50;

export const toUrl = (selection: Selection) =>
  selection.size > MOST_IN_URL ? [] : [...selection.keys()];

/** A link may also have names. They stand for the snapshots that have them when it is opened. */
export function fromUrl(values: string[], snapshots: Snapshot[]): string[] {
  return values.map((value) => snapshots.find(({ name }) => name === value)?.id ?? value);
}

export function select(ids: Iterable<string>, before: Selection): Selection {
  return new Map([...ids].map((id) => [id, before.get(id)]));
}

export function byId(vmSnapshots: VmSnapshot[]): Map<string, VmSnapshot> {
  return new Map(
    vmSnapshots.flatMap((each) => Object.values(each.snapshotIds).map((id) => [id, each] as const)),
  );
}

/** A VM may load later than its tree. Returns the same selection if nothing was missing. */
export function withVmIds(selection: Selection, vm: Map<string, VmSnapshot>): Selection {
  const found = [...selection].flatMap(([id, known]) => {
    const whole = known ? undefined : vm.get(id);
    return whole ? [[id, Object.values(whole.snapshotIds)] as const] : [];
  });
  return found.length > 0 ? new Map([...selection, ...found]) : selection;
}

/** What an action on a selected snapshot of `disk` covers. */
export function partsOf(
  disk: string,
  { id, name }: Snapshot,
  selection: Selection,
  vm: Map<string, VmSnapshot>,
): Part[] {
  const others = Object.entries(vm.get(id)?.snapshotIds ?? {})
    .filter(([, other]) => other !== id && selection.get(id)?.includes(other))
    .map(([disk, id]) => ({ disk, name, id }));
  return [{ disk, name, id }, ...others];
}
