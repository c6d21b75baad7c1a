// SPDX-License-Identifier: Apache-2.0
import "./timeline.css";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { api, result } from "../api/client";
import { STATIC } from "../api/queries";
import { count, span } from "../format/units";
import { ErrorNote } from "../ui/states";

const SETTLE_MILLIS = 300;
const HOUR = 3_600_000;
const MARKS: [string, number][] = [
  ["1 h", HOUR],
  ["1 day", 24 * HOUR],
  ["1 week", 168 * HOUR],
  ["1 month", 720 * HOUR],
  ["1 year", 8760 * HOUR],
];

/** The snapshots that a retention keeps, on a logarithmic axis of age. */
export function RetentionTimeline(props: { keep: string; every: string }) {
  const [keep] = useDebouncedValue(props.keep, SETTLE_MILLIS);
  const [every] = useDebouncedValue(props.every, SETTLE_MILLIS);
  const enabled = keep !== "" && keep !== "none";
  const { data, error, isPlaceholderData } = useQuery({
    queryKey: ["retention", keep, every],
    ...STATIC,
    enabled,
    placeholderData: keepPreviousData,
    queryFn: () =>
      result(
        api.GET("/schedules/retention", { params: { query: { keep, every: every || undefined } } }),
      ),
  });
  if (!enabled) return null;
  if (error) return <ErrorNote error={error} />;
  const times = data?.snapshots.map((each) => Date.parse(each.taken)) ?? [];
  const ages = times.map((time) => (times[0] ?? time) - time);
  const oldest = ages.at(-1) ?? 0;
  const step = ages[1] ?? HOUR;
  const position = (age: number) =>
    oldest === 0 ? 100 : 100 - (100 * Math.log1p(age / step)) / Math.log1p(oldest / step);
  const marks = MARKS.filter(([, age]) => position(age) > 14 && position(age) < 86);
  const summary = data
    ? `Keeps ${count(ages.length, "snapshot")}, back to ${span(oldest)} ago`
    : "Loading";
  return (
    <svg className="timeline" role="img" aria-label={summary} aria-busy={isPlaceholderData}>
      <text y="12">{summary}</text>
      <line className="rail" x2="100%" y1="30" y2="30" />
      {ages.map((age) => (
        <line
          key={age}
          className="kept"
          x1={`${position(age)}%`}
          x2={`${position(age)}%`}
          y1="23"
          y2="37"
        />
      ))}
      {marks.map(([label, age]) => (
        <text key={label} x={`${position(age)}%`} y="54" textAnchor="middle">
          {label}
        </text>
      ))}
      <text x="100%" y="54" textAnchor="end">
        now
      </text>
    </svg>
  );
}
