// SPDX-License-Identifier: Apache-2.0
import { useState } from "react";
import type { Subject } from "../subject/subject";
import { useUrlState } from "../ui/state";
import {
  byId,
  fromUrl,
  partsOf,
  type Selection,
  type Snapshot,
  select,
  toUrl,
  withVmIds,
} from "./selection";

/** The selection among the snapshots of the subject's disk. The URL has a copy of a short one. */
export function useSelection(subject: Subject, snapshots: Snapshot[]) {
  const [params, change] = useUrlState();
  const [state, setState] = useState<{ url: string; selection: Selection }>({
    url: "",
    selection: new Map(),
  });
  const values = params.getAll("select");
  const url = values.join();
  const vm = byId(subject.vm?.snapshots ?? []);
  // The user may have selected it on another disk of the VM.
  const own = (id: string) => vm.get(id)?.snapshotIds[subject.disk] ?? id;
  const selection = withVmIds(
    url === state.url
      ? state.selection
      : select(fromUrl(values, snapshots).map(own), state.selection),
    vm,
  );
  if (selection !== state.selection) setState({ url, selection });

  function setSelected(ids: Iterable<string>) {
    const next = select(ids, selection);
    setState({ url: toUrl(next).join(), selection: next });
    change({ select: toUrl(next) });
  }

  const selected = snapshots.filter(({ id }) => selection.has(id));
  return {
    selected: new Set(selected.map(({ id }) => id)),
    parts: selected.flatMap((each) => partsOf(subject.disk, each, selection, vm)),
    setSelected,
  };
}
