// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "wouter";
import type { Schemas } from "../api/client";
import { matches, SearchField } from "../ui/LongList";
import { Card } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { nightsQuery, runUrl } from "./queries";

type State = Schemas["NightState"];
type Row = Schemas["Nights"]["vms"][number];

/** Each has a sign, so that no state depends on its colour. */
const STATES: Record<State, [sign: string, text: string]> = {
  "backed-up": ["✓", "backed up"],
  snapshot: ["S", "snapshot"],
  unchanged: ["=", "unchanged"],
  warnings: ["!", "warnings"],
  failed: ["×", "failed"],
  interrupted: ["?", "interrupted"],
  cancelled: ["–", "cancelled"],
  running: ["…", "running"],
};

const SEARCH_FROM = 10;

const hasFailed = ({ nights }: Row) =>
  ["failed", "interrupted"].includes(nights.at(-1)?.state ?? "");

function Cell({ row, day }: { row: Row; day: string }) {
  const night = row.nights.find((each) => each.day === day);
  if (!night)
    return (
      <td>
        <span className="night" title={`${day}: no run`} />
      </td>
    );
  const [sign, text] = STATES[night.state];
  const label = `${row.name}, ${day}: ${text}`;
  return (
    <td>
      <Link
        className="night"
        data-state={night.state}
        href={runUrl(night.run, row.name)}
        aria-label={label}
        title={label}
      >
        {sign}
      </Link>
    </td>
  );
}

function Day({ day, first }: { day: string; first: boolean }) {
  const date = new Date(`${day}T12:00`);
  return (
    <th scope="col" title={day}>
      <div>{(first || date.getDate() === 1) && date.toLocaleString("en", { month: "short" })}</div>
      {date.getDate()}
    </th>
  );
}

/** On a narrow screen, last night is in view first. */
function scrollToEnd(element: HTMLElement | null) {
  element?.scrollTo({ left: element.scrollWidth });
}

function Grid({ days, rows }: { days: string[]; rows: Row[] }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must take the focus
    <div className="nights" tabIndex={0} ref={scrollToEnd}>
      <table aria-label="Result of each VM and day">
        <thead>
          <tr>
            <th scope="col">VM</th>
            {days.map((day, index) => (
              <Day key={day} day={day} first={index === 0 && !days[1]?.endsWith("-01")} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={row.name}>
              <th scope="row" title={row.name}>
                {row.name}
              </th>
              {days.map((day) => (
                <Cell key={day} row={row} day={day} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** The VMs whose last night has failed come first. */
export function NightGrid() {
  const query = useQuery(nightsQuery);
  const [search, setSearch] = useState("");
  const field = (query.data?.vms.length ?? 0) > SEARCH_FROM && (
    <SearchField label="Search VMs" value={search} onChange={setSearch} />
  );
  return (
    <Card title="Last 30 nights" actions={field}>
      <Loaded query={query}>
        {({ days, vms }) =>
          vms.length === 0 ? (
            <Empty title="No runs in the last 30 days">
              Protect a VM, and each of its nights appears here.
            </Empty>
          ) : (
            <>
              <Grid
                days={days}
                rows={vms
                  .filter(({ name }) => matches(name, search))
                  .toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)))}
              />
              <ul className="night-legend small" aria-label="Legend">
                {Object.entries(STATES).map(([state, [sign, text]]) => (
                  <li key={state}>
                    <span className="night" data-state={state} aria-hidden>
                      {sign}
                    </span>
                    {text}
                  </li>
                ))}
              </ul>
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
