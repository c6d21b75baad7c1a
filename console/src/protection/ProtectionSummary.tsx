// SPDX-License-Identifier: Apache-2.0
import type { ReactNode } from "react";
import type { Schemas } from "../api/client";
import { Tag, Time } from "../ui/page";
import { BootTestTag } from "./BootTests";

function Part(props: { label: string; setting: string | null; children: ReactNode }) {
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
export function ProtectionSummary({ row }: { row: Schemas["OverviewRow"] }) {
  const { protection, newestSnapshot, newestReplica, bootTest } = row;
  const history = protection.destKeep ? `; keeps ${protection.destKeep}` : "";
  return (
    <section className="card" aria-label="Protection">
      <dl className="summary">
        <Part label="Last snapshot" setting={protection.keep && `keeps ${protection.keep}`}>
          {newestSnapshot && <Time value={newestSnapshot.created} />}
        </Part>
        <Part
          label="Last replica"
          setting={protection.to.length > 0 ? `to ${protection.to.join(", ")}${history}` : null}
        >
          {newestReplica && (
            <>
              <Time value={newestReplica.snapshotCreated ?? newestReplica.updated} />{" "}
              {newestReplica.behind > 0 && <Tag tone="warn">{newestReplica.behind} behind</Tag>}
            </>
          )}
        </Part>
        <Part
          label="Last boot test"
          setting={protection.testBoot && `every ${protection.testBoot}`}
        >
          {bootTest && (
            <>
              <Time value={bootTest.time} /> <BootTestTag passed={bootTest.passed} />
            </>
          )}
        </Part>
      </dl>
    </section>
  );
}
