// SPDX-License-Identifier: Apache-2.0

import { Checkbox, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { diskPath, snapshotPath } from "../api/address";
import { ApiError, api, result, resultWith, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { STATIC } from "../api/queries";
import { command, option } from "../format/command";
import { place } from "../format/place";
import { size, span } from "../format/units";
import { ActionDialog } from "../ui/ActionDialog";
import { useFlag, useText } from "../ui/state";
import { Loaded, Note } from "../ui/states";
import { disksWith, isRunning, type Subject, subjectName, vmSnapshot } from "./subject";

const REVERT = "/pools/{pool}/disks/{disk}/snapshots/{snapshot}/revert";

const VM_REVERT = "/vms/{vm}/snapshots/{snapshot}/revert";

type Preview = Omit<Schemas["RevertPreview"], "snapshot">;

type Options = { restart: boolean; resume: boolean; keepDefinition: boolean };

/** `omitted` has a line for each part of the VM that the revert does not restore. */
type Prediction = {
  disks: Preview[];
  omitted: string[];
  changes: string[];
  fetchFrom?: string | null;
};

/** What the revert does. It fails if the revert would be refused. */
async function preview(
  subject: Subject,
  snapshot: string,
  target: string,
  options: Options,
): Promise<Prediction> {
  const { vm, disk } = subject;
  if (!vm) {
    const params = { path: snapshotPath(disk, target) };
    const request = api.POST(REVERT, { params, body: { dryRun: true } });
    return { disks: [await resultWith("discardsChanges", request)], omitted: [], changes: [] };
  }
  const body = { dryRun: true, ...options };
  const plan = await resultWith(
    "needsConfirmation",
    api.POST(VM_REVERT, { params: { path: { vm: vm.name, snapshot: target } }, body }),
  );
  if (plan.refusal) {
    throw new ApiError(plan.refusal.detail, plan.refusal.status, plan.refusal.cure ?? undefined);
  }
  const running = isRunning(subject);
  const disks = await Promise.all(
    (plan.fetchFrom ? plan.disks : disksWith(subject, snapshot)).map(async (address) => {
      const now = await result(
        api.GET("/pools/{pool}/disks/{disk}", { params: { path: diskPath(address) } }),
      );
      // A running guest has writes that the file does not show yet.
      const counted = !running && now.poolKind === "virtual";
      return {
        disk: address,
        vms: [],
        discardsChanges: running || now.changedSinceParent || Boolean(plan.undoProblem),
        since: now.parent,
        changedBytes: counted ? now.space.dataBytes : null,
        recoverableSeconds: plan.recoverableSeconds,
        undoProblem: plan.undoProblem,
      };
    }),
  );
  const omitted = [
    ...plan.excluded.map(({ device, source }) => (device ? `${device} (${source})` : source)),
    ...(plan.problem ? [plan.problem] : []),
  ];
  const changes = plan.definitionChanges.map(({ item, detail }) => `${item}: ${detail}`);
  return { disks, omitted, changes, fetchFrom: plan.fetchFrom };
}

type Fate = { keep: boolean; discard: boolean };

function Consequence({ previews, keep, discard }: { previews: Preview[] } & Fate) {
  const changed = previews.filter((each) => each.discardsChanges);
  if (changed.length === 0)
    return (
      <Note tone="good">Nothing was written since the last snapshot, so nothing is lost.</Note>
    );
  const seconds = discard ? 0 : Math.min(...changed.map((each) => each.recoverableSeconds));
  const problem = keep || discard ? null : changed[0]?.undoProblem;
  const title = keep
    ? "The revert undoes these changes, which are kept as a snapshot"
    : seconds > 0
      ? `The revert undoes these changes, which are kept for ${span(seconds * 1000)}`
      : "These changes are lost permanently";
  return (
    <Note tone={keep || seconds > 0 ? "info" : "bad"} title={title}>
      {problem && <div>The current state cannot be kept: {problem}.</div>}
      {changed.map(({ disk, since, changedBytes }) => (
        <div key={disk}>
          {disk}: {changedBytes ? size(changedBytes) : "everything"} written{" "}
          {since ? `since ${since}` : "so far"}
        </div>
      ))}
    </Note>
  );
}

type Props = {
  subject: Subject;
  name: string;
  /** The snapshot as NAME#ID. */
  target: string;
};

export function RevertDialog({ subject, name, target }: Props) {
  const { vm, disk } = subject;
  const running = isRunning(subject);
  const libvirt = vm?.address.startsWith("libvirt:");
  const snapshot = vmSnapshot(subject, name);
  // Only a running VM can load the memory of a compute snapshot.
  const compute = snapshot?.kind === "compute";
  const hasMemory = libvirt && Boolean(snapshot?.memoryBytes) && (running || !compute);
  const [resume, resumeInput] = useFlag(hasMemory);
  const [keepDefinition, definitionInput] = useFlag();
  const restart = running && !resume;
  const query = useQuery({
    queryKey: ["revert-preview", subjectName(subject), target, resume, keepDefinition],
    gcTime: 0,
    // The preview of a state that the VM lacks lists its destinations.
    ...(vm && !snapshot ? STATIC : {}),
    queryFn: () => preview(subject, name, target, { restart, resume, keepDefinition }),
  });
  const [discard, discardInput] = useFlag();
  const [keepName, keepNameInput] = useText("");
  const keepAs = discard || !keepName ? undefined : keepName;
  const keep = keepAs !== undefined;

  async function run() {
    const reverted = vm
      ? await result(
          longApi.POST(VM_REVERT, {
            params: { path: { vm: vm.name, snapshot: target } },
            body: { keepAs, discard, restart, resume, keepDefinition },
          }),
        )
      : await result(
          longApi.POST(REVERT, {
            params: { path: snapshotPath(disk, target) },
            body: { keepAs, discard },
          }),
        );
    const undoSnapshot = "undoSnapshot" in reverted ? reverted.undoSnapshot : null;
    return {
      text: `Reverted to ${name}.${undoSnapshot ? ` To undo, revert to ${undoSnapshot}.` : ""}`,
      warnings: reverted.warnings,
    };
  }

  const line = command(
    vm ? "vm revert" : "snapshot revert",
    `${subjectName(subject)}@${name}`,
    option("--keep-as", keepAs),
    discard && "--discard",
    restart && "--restart",
    resume && "--resume",
    keepDefinition && "--keep-definition",
  );
  return (
    <ActionDialog
      title={`Revert ${subjectName(subject)} to ${name}`}
      submitLabel={resume ? "Revert and resume" : restart ? "Revert and restart" : "Revert"}
      command={line}
      destructive={discard || (!keep && query.data?.disks.some((each) => each.undoProblem))}
      ready={query.isSuccess}
      run={run}
    >
      {query.data?.disks[0]?.vms.map((owner) => (
        <Note key={owner} tone="warn">
          This disk belongs to the VM {owner}. Only this disk is reverted.
        </Note>
      ))}
      {query.data?.fetchFrom && (
        <Note tone="info">This state is first fetched from {place(query.data.fetchFrom)}.</Note>
      )}
      <Loaded query={query}>
        {({ disks }) => <Consequence previews={disks} keep={keep} discard={discard} />}
      </Loaded>
      {query.data && query.data.changes.length > 0 && (
        <Note tone="info" title="The VM's definition changes">
          {query.data.changes.map((line) => (
            <div key={line}>{line}</div>
          ))}
        </Note>
      )}
      {query.data && query.data.omitted.length > 0 && (
        <Note tone="warn" title="Not restored as in the snapshot">
          {query.data.omitted.map((line) => (
            <div key={line}>{line}</div>
          ))}
        </Note>
      )}
      {running && (
        <Note tone="warn" title="The VM is running">
          It loses what is only in its memory, and {resume ? "resumes" : "restarts"} from the
          snapshot.
        </Note>
      )}
      <TextInput
        label="Keep the current state permanently as"
        description={compute && resume ? "It includes the guest's memory." : undefined}
        placeholder="Optional"
        disabled={discard}
        data-autofocus
        name="keepAs"
        {...keepNameInput}
      />
      <Checkbox label="Discard the current state" name="discard" {...discardInput} />
      {hasMemory && (
        <Checkbox label="Resume from the snapshot's memory" name="resume" {...resumeInput} />
      )}
      {libvirt && (
        <Checkbox
          label="Keep the present hardware and disks"
          name="keepDefinition"
          {...definitionInput}
        />
      )}
    </ActionDialog>
  );
}
