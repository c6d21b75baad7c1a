// SPDX-License-Identifier: Apache-2.0
import { Stack } from "@mantine/core";
import type { Schemas } from "../api/client";
import { message } from "../format/message";
import { count } from "../format/units";
import { Bytes, Card, Facts, Meter, Tag } from "../ui/page";
import { Note } from "../ui/states";

function forecast({ freeBytes, writtenBytesPerDay }: Schemas["PoolSummary"]): string | null {
  if (freeBytes === null) return null;
  if (!writtenBytesPerDay) return "too few snapshots to tell";
  const days = Math.floor(freeBytes / writtenBytesPerDay);
  return days > 365 ? "in over a year" : days < 1 ? "within a day" : `in ${count(days, "day")}`;
}

export function PoolCard({ pool }: { pool: Schemas["PoolSummary"] }) {
  const held = Math.min(pool.snapshotBytes ?? 0, pool.usedBytes);
  const total = pool.totalBytes ?? pool.usedBytes;
  const other = Math.max(0, total - (pool.freeBytes ?? 0) - pool.usedBytes);
  return (
    <Card>
      <Stack className="padded" gap="sm">
        <div className="spread">
          <h2>Pool {pool.name}</h2>
          <Tag>{pool.kind} storage</Tag>
        </div>
        {pool.problem ? (
          <Note tone="bad">{message(pool.problem)}</Note>
        ) : (
          <>
            <div>
              <span className="figure">
                <Bytes value={pool.usedBytes} />
              </span>{" "}
              <span className="muted">
                in {count(pool.disks, "disk")} and {count(pool.snapshots, "snapshot")}
              </span>
            </div>
            <Meter
              total={total}
              parts={[
                ["data", pool.usedBytes - held],
                ["held", held],
                ["other", other],
              ]}
            />
            <Facts
              rows={[
                ["Current data", <Bytes key="data" value={pool.usedBytes - held} />, "data"],
                ["Held by snapshots", <Bytes key="held" value={pool.snapshotBytes} />, "held"],
                ["Other files", <Bytes key="other" value={other} />, "other"],
                ["Free", <Bytes key="free" value={pool.freeBytes} />, "free"],
                ["Full at the recent rate", forecast(pool)],
              ]}
            />
          </>
        )}
      </Stack>
    </Card>
  );
}
