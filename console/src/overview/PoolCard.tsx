// SPDX-License-Identifier: Apache-2.0

import { Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { STATIC } from "../api/queries";
import { type Forecast, forecast } from "../chart/forecast";
import { SpaceChart } from "../chart/SpaceChart";
import { message } from "../format/message";
import { HOUR } from "../format/policy";
import { count } from "../format/units";
import { Bytes, Card, Facts, Meter, Tag } from "../ui/page";
import { Note } from "../ui/states";

function fullIn(trend: Forecast | undefined): string {
  if (!trend) return "not known yet";
  if (!Number.isFinite(trend.days)) return "not growing";
  const days = Math.floor(trend.days);
  return days > 365 ? "in over a year" : days < 1 ? "within a day" : `in ${count(days, "day")}`;
}

export function PoolCard({ pool, time }: { pool: Schemas["PoolSummary"]; time: string }) {
  // Upkeep adds a sample only every six hours.
  const samples = useQuery({
    queryKey: ["space-history"],
    ...STATIC,
    refetchInterval: HOUR,
    queryFn: () => result(api.GET("/space-history")),
  });
  const now = { time: Date.parse(time), used: pool.usedBytes, free: pool.freeBytes ?? 0 };
  const history = (samples.data ?? [])
    .filter((each) => each.pool === pool.name)
    .map((each) => ({ time: Date.parse(each.time), used: each.usedBytes, free: each.freeBytes }))
    .filter((each) => each.time < now.time);
  const trend = samples.isPending ? undefined : forecast(history, now, pool.writtenBytesPerDay);
  const measurable = pool.freeBytes !== null;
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
                ["Used by snapshots", <Bytes key="held" value={pool.snapshotBytes} />, "held"],
                ["Other files", <Bytes key="other" value={other} />, "other"],
                ["Free", <Bytes key="free" value={pool.freeBytes} />, "free"],
                ["Full at the recent rate", measurable && fullIn(trend)],
              ]}
            />
            {samples.error && <Note tone="warn">{message(samples.error.message)}</Note>}
            {measurable &&
              samples.data &&
              (trend || history.some((each) => each.time < now.time - HOUR) ? (
                <SpaceChart pool={pool.name} history={history} now={now} trend={trend} />
              ) : (
                <div className="muted small">A chart appears once upkeep has run for an hour.</div>
              ))}
          </>
        )}
      </Stack>
    </Card>
  );
}
