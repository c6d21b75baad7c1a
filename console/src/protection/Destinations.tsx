// SPDX-License-Identifier: Apache-2.0

import { poolsOf } from "../api/address";
import type { Schemas } from "../api/client";
import { place } from "../format/place";
import type { Row } from "../overview/rows";
import { Tag, Time } from "../ui/page";

type Props = { row: Row; copies: Schemas["Replica"][] | undefined };

/** A line for each destination of a VM or disk, with the state of the one that is furthest behind. */
export function Destinations({ row, copies }: Props) {
  const { disks } = row;
  const own = copies?.filter(({ disk }) => disks.includes(disk));
  // Without a destination, only mirrors can be on other storage.
  if (own?.length === 0 && row.redundancy?.otherStorage && row.newestSnapshot)
    return (
      <div className="grow">
        mirror in {poolsOf(disks).join(", ")}{" "}
        <span className="muted small">
          <Time value={row.newestSnapshot.created} />
        </span>
      </div>
    );
  if (!own?.length) return <span className="muted">{own && !row.problem ? "none" : "–"}</span>;
  return [...new Set(own.map(({ to }) => to))].map((to) => {
    const parts = own.filter((each) => each.to === to);
    const behind = Math.max(...parts.map((each) => each.behind));
    const [taken] = parts.map((each) => each.baseCreated ?? each.last ?? "").sort();
    return (
      <div key={to} className="grow">
        {place(to)}{" "}
        <span className="muted small">{taken ? <Time value={taken} /> : "nothing sent"}</span>{" "}
        {parts.some(({ problem }) => problem) ? (
          <Tag tone="bad">failed</Tag>
        ) : parts.some(({ away }) => away) ? (
          <Tag>away</Tag>
        ) : parts.length < disks.length ? (
          <Tag tone="warn">
            {parts.length} of {disks.length} disks
          </Tag>
        ) : (
          behind > 0 && <Tag tone="warn">{behind} behind</Tag>
        )}
      </div>
    );
  });
}
