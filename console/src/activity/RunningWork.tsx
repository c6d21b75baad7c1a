// SPDX-License-Identifier: Apache-2.0
import { Progress } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { sentence, size } from "../format/units";
import { ActionButton } from "../ui/dialogs";
import { perform } from "../ui/notices";
import { Card, Tag, type Tone } from "../ui/page";
import { Empty, Loaded, message } from "../ui/states";
import { JobButton } from "./JobButton";

const POLL_MILLIS = 1000;
const TONES: Partial<Record<Schemas["JobState"], Tone>> = {
  running: "good",
  blocked: "bad",
  failed: "bad",
  waiting: "warn",
  paused: "warn",
};

/** Bytes per second between the last two changes of `done`. */
function useRate(done: number): number | undefined {
  const last = useRef({ done, time: Date.now() });
  const [rate, setRate] = useState<number>();
  useEffect(() => {
    const time = Date.now();
    if (done > last.current.done)
      setRate((1000 * (done - last.current.done)) / (time - last.current.time));
    last.current = { done, time };
  }, [done]);
  return rate;
}

type WorkProps = {
  title: string;
  state: string;
  tone: Tone | undefined;
  done: number;
  total: number | null;
  notes: (string | null | false)[];
  children: ReactNode;
};

function Work({ title, state, tone, done, total, notes, children }: WorkProps) {
  const rate = useRate(done);
  const amount = total ? `${size(done)} of ${size(total)}` : done > 0 && size(done);
  return (
    <li>
      <div className="grow">
        <span className="name">{title}</span> <Tag tone={tone}>{state}</Tag>
        {total ? (
          <Progress my={6} aria-label={`Progress of ${title}`} value={(100 * done) / total} />
        ) : null}
        <div className="muted small">
          {[amount, state === "running" && rate && `${size(rate)}/s`, ...notes]
            .filter(Boolean)
            .join(" · ")}
        </div>
      </div>
      {children}
    </li>
  );
}

function JobWork({ job }: { job: Schemas["Job"] }) {
  const notes = [
    job.bytesPerSecond !== null && `limited to ${size(job.bytesPerSecond)}/s`,
    job.window && `runs ${job.window}`,
    job.reason && message(job.reason),
  ];
  return (
    <Work
      title={`${sentence(job.kind)} of ${job.subject}`}
      state={job.state}
      tone={TONES[job.state]}
      done={job.doneBytes}
      total={job.totalBytes}
      notes={notes}
    >
      {["queued", "waiting", "blocked"].includes(job.state) && (
        <JobButton job={job.id} action="run" />
      )}
      <JobButton
        job={job.id}
        action={job.state === "paused" || job.state === "failed" ? "resume" : "pause"}
      />
      <JobButton job={job.id} action="cancel" />
    </Work>
  );
}

function RequestWork({ request }: { request: Schemas["OperationStatus"] }) {
  const [operation = "", ...names] = request.command;
  async function cancel() {
    await result(
      api.DELETE("/operations/{operation}", { params: { path: { operation: request.id } } }),
    );
    return { text: "The operation stops at its next safe point." };
  }
  return (
    <Work
      title={`${sentence(operation)} ${names.join("/")}`}
      state={request.state}
      tone="good"
      done={request.doneBytes}
      total={request.totalBytes}
      notes={[request.phase]}
    >
      <ActionButton onClick={() => perform(cancel)}>Cancel</ActionButton>
    </Work>
  );
}

export function RunningWork() {
  const query = useQuery({
    queryKey: ["work"],
    refetchInterval: POLL_MILLIS,
    queryFn: async () => {
      const [{ jobs }, requests] = await Promise.all([
        result(api.GET("/jobs")),
        result(api.GET("/operations")),
      ]);
      return {
        jobs,
        requests: requests.filter(({ state }) => state === "running" || state === "stopping"),
      };
    },
  });
  return (
    <Card title="Running work">
      <Loaded query={query}>
        {({ jobs, requests }) =>
          jobs.length + requests.length === 0 ? (
            <Empty title="Nothing is running">Merges, flattens and long copies appear here.</Empty>
          ) : (
            <ul className="rows">
              {requests.map((request) => (
                <RequestWork key={request.id} request={request} />
              ))}
              {jobs.map((job) => (
                <JobWork key={job.id} job={job} />
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}
