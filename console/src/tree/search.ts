// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { stateTime } from "../format/units";

/** The nodes whose name, description or local time has every word of the text. */
export function search<N extends Schemas["SnapshotNode"]>(nodes: N[], text: string) {
  const words = text.toLowerCase().split(/\s+/);
  return nodes.filter(({ name, remark, created }) => {
    const known = [name, remark?.description, stateTime(created)].join(" ").toLowerCase();
    return words.every((word) => known.includes(word));
  });
}
