// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import type { Schemas } from "../api/client";
import { place } from "../format/place";
import { interval, ownRetention, retention } from "../format/policy";
import { exposure } from "../overview/rows";
import { Time } from "../ui/page";
import { Note } from "../ui/states";
import { BootTestTag } from "./BootTests";
import { Destinations } from "./Destinations";
import { copiesQuery } from "./queries";

export function Part(props: { label: string; setting: string | null; children: ReactNode }) {
  return (
    <div>
      <dt className="muted small">{props.label}</dt>
      <dd>
        <div className="name">{props.children || "none"}</div>
        <div className="muted small">{props.setting ?? "no schedule"}</div>
      </dd>
    </div>
  );
}

/** The newest snapshot, replica and boot test of a VM, each with the setting that renews it. */
export function ProtectionSummary({
  row,
  vm: { mirrored, direct },
}: {
  row: Schemas["OverviewRow"];
  vm: Schemas["Vm"];
}) {
  const { protection, newestSnapshot, bootTest } = row;
  const copies = useQuery(copiesQuery).data?.copies;
  const beside = row.redundancy?.sameStorage ?? [];
  const history = protection.destKeep ? `; keeps ${retention(protection.destKeep)}` : "";
  return (
    <section className="card" aria-label="Protection">
      <dl className="summary">
        <Part
          label={direct ? "Last backup" : "Last snapshot"}
          setting={ownRetention(protection, direct)}
        >
          {newestSnapshot && <Time value={newestSnapshot.created} />}
        </Part>
        <Part
          label="Replicas and backups"
          setting={
            protection.to.length > 0
              ? `sent automatically to ${protection.to.map(place).join(", ")}${history}`
              : mirrored && !direct
                ? "each snapshot updates its mirrors"
                : null
          }
        >
          <Destinations row={row} copies={copies} />
        </Part>
        <Part
          label="Last boot test"
          setting={protection.testBoot && `every ${interval(protection.testBoot)}`}
        >
          {bootTest && (
            <>
              <Time value={bootTest.time} /> <BootTestTag passed={bootTest.passed} />
            </>
          )}
        </Part>
      </dl>
      {beside.length > 0 ? (
        <Note tone="warn">
          The copies in {beside.map(place).join(", ")} are on the same file system as its disks, and
          would be lost with them.
        </Note>
      ) : (
        !direct &&
        exposure(row) && (
          <Note tone="warn">
            {mirrored
              ? "Its mirrors are on the same file system as its disks, and would be lost with them."
              : "It has snapshots only, which would be lost with its disks."}{" "}
            Add a destination on other storage.
          </Note>
        )
      )}
    </section>
  );
}
