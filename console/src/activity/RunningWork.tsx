// SPDX-License-Identifier: Apache-2.0
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { isActive, operationsQuery } from "../api/operations";
import { message } from "../format/message";
import { sentence, size } from "../format/units";
import { Card, type Tone } from "../ui/page";
import { Empty, Loaded } from "../ui/states";
import { JobButton } from "./JobButton";
import { OperationRow } from "./OperationRow";
import { Work } from "./Work";

const POLL_MILLIS = 1000;
const TONES: Partial<Record<Schemas["JobState"], Tone>> = {
  running: "good",
  blocked: "bad",
  failed: "bad",
  waiting: "warn",
  paused: "warn",
};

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

export function RunningWork() {
  const operations = useQuery({ ...operationsQuery, select: (all) => all.filter(isActive) });
  const jobs = useQuery({
    queryKey: ["jobs"],
    refetchInterval: POLL_MILLIS,
    queryFn: async () => (await result(api.GET("/jobs"))).jobs,
  });
  return (
    <Card title="Running work">
      <Loaded query={operations}>
        {(running) => (
          <Loaded query={jobs}>
            {(unfinished) =>
              running.length + unfinished.length === 0 ? (
                <Empty title="No action or job is running">
                  A backup appears here while it runs, whoever has started it.
                </Empty>
              ) : (
                <ul className="rows">
                  {running.map((each) => (
                    <OperationRow key={each.id} operation={each} />
                  ))}
                  {unfinished.map((job) => (
                    <JobWork key={job.id} job={job} />
                  ))}
                </ul>
              )
            }
          </Loaded>
        )}
      </Loaded>
    </Card>
  );
}
