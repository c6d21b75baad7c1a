// SPDX-License-Identifier: Apache-2.0

import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { sentence } from "../format/units";
import { ActionButton } from "../ui/ActionButton";
import { perform } from "../ui/notices";

type Action = "run" | "pause" | "resume" | "cancel";

async function control(job: string, action: Action) {
  const params = { path: { job } };
  const { jobs, warnings = [] } = await result(
    action === "cancel"
      ? api.DELETE("/jobs/{job}", { params })
      : (action === "run" ? longApi : api).POST(`/jobs/{job}/${action}`, { params }),
  );
  return {
    text: jobs.map((each) => `The ${each.kind} of ${each.subject} is ${each.state}.`).join(" "),
    warnings: [...jobs.flatMap((each) => each.reason ?? []), ...warnings],
  };
}

export function JobButton({ job, action }: { job: string; action: Action }) {
  return (
    <ActionButton onClick={() => perform(() => control(job, action))}>
      {sentence(action)}
    </ActionButton>
  );
}
