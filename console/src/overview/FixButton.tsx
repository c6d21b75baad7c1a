// SPDX-License-Identifier: Apache-2.0

import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "wouter";
import { JobButton } from "../activity/JobButton";
import { result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { BackUpDialog } from "../backup/repositoryDialogs";
import { repositoryOf } from "../format/place";
import { ScrubDialog } from "../protection/Checksums";
import { ExamineDialog } from "../settings/poolDialogs";
import { ReplicateDialog } from "../settings/ReplicateDialog";
import { runUpkeep } from "../settings/Schedules";
import { ActionButton } from "../ui/ActionButton";
import { perform } from "../ui/notices";
import { contractQuery, FixDialog } from "./FixDialog";
import { fixRequest } from "./fixRequest";

async function runJobs(pool: string) {
  const { jobs, warnings = [] } = await result(longApi.POST("/job-runs", { body: { pool } }));
  const unfinished = jobs.filter((job) => job.state !== "done");
  return {
    text: `${jobs.length - unfinished.length} of ${jobs.length} jobs finished.`,
    warnings: [
      ...unfinished.map((job) => `${job.subject}: ${job.reason ?? job.state}`),
      ...warnings,
    ],
  };
}

const LABELS: Record<string, string> = {
  restoreVm: "Restore",
  acceptRestore: "Accept",
  drillHost: "Repeat the drill",
};

type Props = { item: Schemas["AttentionItem"]; fix: Schemas["Fix"]; fallback?: string };

/** For a fix without a dialog of its own. */
function GeneralButton({ item, fix, fallback }: Props) {
  const { data, isLoading } = useQuery({ ...contractQuery, enabled: Boolean(fix.operationId) });
  if (isLoading && fix.operationId) return null;
  const request = data && fixRequest(data, fix);
  if (request) {
    return (
      <ActionButton needs="admin" dialog={<FixDialog item={item} fix={fix} request={request} />}>
        {LABELS[fix.operationId ?? ""] ?? "Apply"}
      </ActionButton>
    );
  }
  return (
    fallback && (
      <Button component={Link} href={fallback} variant="default" size="xs">
        Review
      </Button>
    )
  );
}

/** Runs a fix of an attention item, or leads to the page where a person decides. */
export function FixButton(props: Props) {
  const { fix } = props;
  // The dialogs below would drop these options.
  if (fix.discards || "follow" in fix.arguments) return <GeneralButton {...props} />;
  const { pool = "", job = "", what = "", to = "", repository = "", damaged } = fix.arguments;
  switch (fix.operationId) {
    case "examinePool":
      return (
        <ActionButton needs="admin" dialog={<ExamineDialog pool={pool} />}>
          Examine
        </ActionButton>
      );
    case "scrub":
      return (
        <ActionButton needs="admin" dialog={<ScrubDialog pool={pool} damaged={Boolean(damaged)} />}>
          {damaged ? "Repair" : "Scrub"}
        </ActionButton>
      );
    case "sendDisks":
      return (
        <ActionButton dialog={<ReplicateDialog what={what} to={to} />}>
          {repositoryOf(to) ? "Back up" : "Replicate"}
        </ActionButton>
      );
    case "createBackups":
      return (
        <ActionButton needs="admin" dialog={<BackUpDialog repository={repository} what={what} />}>
          Back up
        </ActionButton>
      );
    case "keepUp":
      return (
        <ActionButton needs="admin" onClick={() => perform(runUpkeep)}>
          Run upkeep
        </ActionButton>
      );
    case "runJobs":
      return <ActionButton onClick={() => perform(() => runJobs(pool))}>Run jobs</ActionButton>;
    case "runJob":
      return <JobButton job={job} action="run" />;
    case "resumeJob":
      return <JobButton job={job} action="resume" />;
    case "setHook":
      return (
        <Button component={Link} href="/settings/hooks" variant="default" size="xs">
          Add a hook
        </Button>
      );
    default:
      return <GeneralButton {...props} />;
  }
}
