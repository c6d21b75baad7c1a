// SPDX-License-Identifier: Apache-2.0
import { api, result } from "../api/client";
import { command } from "../format/command";
import { sentence } from "../format/units";
import { ActionButton } from "../ui/dialogs";
import { perform } from "../ui/notices";

type Verb = "run" | "pause" | "resume" | "cancel";

async function control(job: string, verb: Verb) {
  const params = { path: { job } };
  const { jobs, warnings = [] } = await result(
    verb === "cancel"
      ? api.DELETE("/jobs/{job}", { params })
      : api.POST(`/jobs/{job}/${verb}`, { params }),
  );
  return {
    text: jobs.map((each) => `The ${each.kind} of ${each.subject} is ${each.state}.`).join(" "),
    warnings: [...jobs.flatMap((each) => each.reason ?? []), ...warnings],
  };
}

export function JobButton({ job, verb }: { job: string; verb: Verb }) {
  return (
    <ActionButton
      command={command(`job ${verb}`, job.slice(0, 8))}
      onClick={() => perform(() => control(job, verb))}
    >
      {sentence(verb)}
    </ActionButton>
  );
}
