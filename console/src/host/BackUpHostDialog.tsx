// SPDX-License-Identifier: Apache-2.0
import { Checkbox, Group, Stack, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { queryClient } from "../api/queries";
import { place } from "../format/place";
import { retention } from "../format/policy";
import { count } from "../format/units";
import { INTERVALS, usePattern } from "../protection/choices";
import { AWAY, BITMAPS, PLAIN_MIRROR, QUIESCE, words } from "../protection/settings";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { Details } from "../ui/Details";
import { Dialog } from "../ui/dialogs";
import { notify } from "../ui/notices";
import { usePlan } from "../ui/plan";
import { useFlag, useText } from "../ui/state";
import { Loaded, Note } from "../ui/states";
import { useAlerts } from "./alerts";
import { RulePlan, ruleNotice, thinnedVms } from "./report";
import {
  inWords,
  ruleCommand,
  ruleRequest,
  type Settings,
  SYSTEM_LIBVIRT,
  settingsOf,
} from "./rule";
import { type Setup, setupQuery } from "./setup";
import { useStorage } from "./storage";

const TITLE = "Back up this host";
const RETENTIONS = ["7d", "7d,4w", "7d,4w,12mo"].map((value) => ({
  value,
  label: retention(value),
}));

const OPTIONAL_AGENT = { description: "Applies to the guests that run the QEMU guest agent." };

/** The settings that most hosts leave alone, and their fields. */
function useRareSettings(stored: Settings, added: Pick<Settings, "to" | "away" | "direct">) {
  const [except, exceptInput] = useText(stored.except.join(" "));
  const [checked, setChecked] = useState<string[]>();
  const kept = stored.to.filter((each) => checked?.includes(each) ?? true);
  const to = [...new Set([...kept, ...added.to])];
  const [destKeep, destKeepInput] = useText(stored.destKeep);
  const [away, awayInput] = useText([...stored.away, ...added.away].join(" "));
  const [testBoot, testBootField] = useChoice({
    label: "Boot test",
    name: "testBoot",
    initial: stored.testBoot,
    options: [{ value: "", label: "Never" }, ...INTERVALS],
  });
  const [pattern, patternField] = usePattern(stored.pattern);
  const becomesDirect = added.direct && !stored.direct;
  const [quiesce, quiesceInput] = useFlag(stored.quiesce || becomesDirect);
  const [bitmaps, bitmapsInput] = useFlag(stored.bitmaps || becomesDirect);
  const [plainMirror, plainMirrorInput] = useFlag(stored.plainMirror);
  const fields = (
    <>
      <TextInput
        label="VMs to leave out"
        name="except"
        placeholder="None; or names and patterns, such as build test-*"
        {...exceptInput}
      />
      {stored.to.length > 0 && (
        <Checkbox.Group label="Destinations" value={kept} onChange={setChecked}>
          <Group mt={6}>
            {stored.to.map((each) => (
              <Checkbox key={each} name="to" value={each} label={place(each)} />
            ))}
          </Group>
        </Checkbox.Group>
      )}
      {to.length > 0 && (
        <>
          <TextInput
            label="History at the destinations"
            name="destKeep"
            description="Such as 30d,12mo, or all."
            placeholder="At least the backups to keep"
            {...destKeepInput}
          />
          <TextInput {...AWAY} {...awayInput} />
        </>
      )}
      {testBootField}
      {testBoot && patternField}
      <Checkbox {...QUIESCE} {...(added.direct && OPTIONAL_AGENT)} {...quiesceInput} />
      <Checkbox {...BITMAPS} {...bitmapsInput} />
      <Checkbox {...PLAIN_MIRROR} {...plainMirrorInput} />
    </>
  );
  const settings = {
    // A stored pattern may contain a space.
    except: except === stored.except.join(" ") ? stored.except : words(except),
    to,
    destKeep,
    away: words(away),
    testBoot,
    // The field trims its text, and a prompt may end with a space.
    pattern: testBoot && (pattern === stored.pattern.trim() ? stored.pattern : pattern),
    quiesce,
    bitmaps,
    plainMirror,
  };
  return [settings, fields] as const;
}

function Form({ setup, connection }: { setup: Setup; connection: string }) {
  const [libvirt, libvirtInput] = useText(connection);
  const rule = setup.rules.find((each) => each.libvirt === libvirt);
  const stored = settingsOf(rule);
  const storage = useStorage(setup, stored);
  const [keep, keepField] = useChoice({
    label: "Backups to keep",
    name: "keep",
    initial: stored.keep || "7d,4w",
    options: RETENTIONS,
    other: {
      label: "Another retention",
      description: "14d,6mo keeps 14 daily and 6 monthly backups.",
    },
  });
  const isHourly = /\d(h|min)\b/.test(keep);
  const [at, atInput] = useText(rule ? stored.at : "02:00");
  const alerts = useAlerts(setup.hooks);
  const [rare, rareFields] = useRareSettings(stored, storage);
  const { direct } = storage;
  const wanted = { pool: storage.pool, direct, keep, at: isHourly ? "" : at, ...rare };
  const [wantsFree, freeInput] = useFlag();
  const hasMirrors = direct && setup.vms.some((vm) => vm.mirrored && vm.snapshots.length > 0);
  const consent = hasMirrors && wantsFree && { freeMirrors: true as const };
  const body = { ...ruleRequest(libvirt, stored, wanted), ...consent };
  const steps = [...storage.steps, ...alerts.steps];
  const commands = [...steps.map(({ command }) => command), ruleCommand(body)];

  /** The server can plan only with the pools and repositories that exist. */
  async function dryRun() {
    const exists = (name: string) => !storage.missing.includes(name);
    const pool = exists(wanted.pool) ? wanted.pool : stored.pool;
    const to = wanted.to.filter(exists);
    if (direct ? to.length === 0 && wanted.to.length > 0 : !pool) return null;
    const request = ruleRequest(libvirt, stored, { ...wanted, pool, to });
    return result(api.POST("/host-protection", { body: { ...request, ...consent, dryRun: true } }));
  }
  const plan = usePlan([commands, storage.missing], dryRun, (report) => (
    <Stack gap="xs">
      <Note tone="info" title="Plan">
        <ol className="steps">
          {steps.map(({ text }) => (
            <li key={text}>{text}</li>
          ))}
          <li>{inWords(wanted)}</li>
          {wanted.bitmaps && !stored.bitmaps && (
            <li>Track the changes in QEMU, so libvirt marks running VMs as tainted.</li>
          )}
          {!rule && <li>Take the first backup now, which reads all disks.</li>}
        </ol>
      </Note>
      {rule && rule.covered.length > 0 && wanted.pool !== stored.pool && (
        <Note tone="warn">
          Only new VMs use pool {wanted.pool}. Existing mirrors stay where they are, so keep their
          drive.
        </Note>
      )}
      {report && (
        <RulePlan
          report={report}
          summary={`Protects ${count(report.vms.filter(({ ok }) => ok).length, "VM")} now, and new VMs automatically`}
        />
      )}
    </Stack>
  ));

  /** The plan could not include the new storage, nor the retention that comes with it. */
  async function refuseUnplannedDeletion() {
    const report = await result(api.POST("/host-protection", { body: { ...body, dryRun: true } }));
    const thinned = thinnedVms(report);
    if (thinned)
      throw new Error(
        `The rule is not saved yet, because it deletes history of ${thinned}. Show the plan again, or change the retention.`,
      );
  }

  async function run() {
    try {
      for (const step of steps) {
        const { warnings } = await step.run();
        if (warnings?.length) notify({ text: "The backups need attention.", warnings });
      }
      if (storage.missing.length > 0) await refuseUnplannedDeletion();
      const report = await result(longApi.POST("/host-protection", { body }));
      return {
        ...ruleNotice(
          report,
          `The rule is saved. It covers ${count(report.vms.length, "VM")}, and new ones automatically.`,
          "The rule is saved, but has failed for some VMs.",
        ),
        page: "/",
      };
    } catch (error) {
      // The next attempt must use what this one has created.
      await queryClient.refetchQueries({ queryKey: setupQuery.queryKey });
      throw error;
    }
  }

  return (
    <ActionDialog
      title={TITLE}
      submitLabel={rule ? "Save" : "Start the backups"}
      command={commands.join("\n")}
      ready={storage.ready}
      plan={plan}
      run={run}
    >
      <div>Covers all present and future VMs. They keep running, and no disk is moved.</div>
      {storage.fields}
      <div className="pair">
        <TextInput
          label="Start at (host's time)"
          name="at"
          placeholder="00:00"
          disabled={isHourly}
          {...atInput}
        />
        {keepField}
      </div>
      {alerts.field}
      {hasMirrors && (
        <Checkbox
          label="Delete the snapshots that only the mirrors have"
          name="freeMirrors"
          description="This frees the mirrors, once a direct backup has been read back. The plan lists those snapshots."
          {...freeInput}
        />
      )}
      <Details label="More settings">
        {rareFields}
        {storage.moreFields}
        {alerts.moreField}
        <TextInput label="libvirt connection" name="libvirt" required {...libvirtInput} />
      </Details>
    </ActionDialog>
  );
}

/** Creates or changes the rule for all VMs, with the storage and the alerts that it needs. */
export function BackUpHostDialog({ libvirt = SYSTEM_LIBVIRT }: { libvirt?: string }) {
  const setup = useQuery(setupQuery);
  if (setup.data) return <Form setup={setup.data} connection={libvirt} />;
  return (
    <Dialog title={TITLE}>
      <Loaded query={setup}>{() => null}</Loaded>
    </Dialog>
  );
}
