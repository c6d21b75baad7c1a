// SPDX-License-Identifier: Apache-2.0

import { Checkbox, NativeSelect, Radio, Stack, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { STATIC } from "../api/queries";
import { clusterQuery } from "../cluster/queries";
import { command, option } from "../format/command";
import { message } from "../format/message";
import { count, size, span } from "../format/units";
import { useIoModeChoice } from "../serve/IoModeChoice";
import { ActionDialog } from "../ui/ActionDialog";
import { useFlag, useText } from "../ui/state";
import { Loaded, Note } from "../ui/states";

export function CreatePoolDialog() {
  const [name, nameInput] = useText("main");
  const [folder, folderInput] = useText();
  const [kind, setKind] = useState<Schemas["PoolKind"]>("virtual");
  const shareable = Boolean(useQuery(clusterQuery).data?.id) && kind === "virtual";
  const [wanted, sharedInput] = useFlag();
  const shared = shareable && wanted;
  async function run() {
    const { warnings } = await result(api.POST("/pools", { body: { name, folder, kind, shared } }));
    return { text: `Created the pool ${name}.`, warnings };
  }
  return (
    <ActionDialog
      title="Create a pool"
      submitLabel="Create pool"
      command={command(
        "pool create",
        name,
        folder || "DIRECTORY",
        option("--kind", kind === "external" && kind),
        shared && "--shared",
      )}
      run={run}
    >
      <TextInput label="Name" required name="name" {...nameInput} />
      <TextInput
        label="Directory"
        description="An absolute path on the server."
        placeholder="/srv/varve"
        required
        data-autofocus
        name="folder"
        {...folderInput}
      />
      <Radio.Group
        label="Kind of storage"
        value={kind}
        onChange={(value) => setKind(value === "external" ? value : "virtual")}
      >
        <Stack gap="xs" mt={6}>
          <Radio
            value="virtual"
            label="Virtual storage"
            description="Varve manages the directory. Each snapshot is a file, and clones are instant."
          />
          <Radio
            value="external"
            label="External storage"
            description="Each disk is one image or block device, with its snapshots inside."
          />
        </Stack>
      </Radio.Group>
      {shareable && (
        <Checkbox label="Share it with the cluster's hosts" name="shared" {...sharedInput} />
      )}
    </ActionDialog>
  );
}

export function PoolSettingsDialog({ pool }: { pool: Schemas["Pool"] }) {
  const [undeleteFor, undeleteInput] = useText();
  const [compactDepth, depthInput] = useText();
  const [compactDead, deadInput] = useText();
  const [reserve, reserveInput] = useText();
  const [ioMode, ioModeField] = useIoModeChoice("Default: direct if the pool is shared");
  const [autoRefresh, autoRefreshInput] = useText();
  const [readRate, readRateInput] = useText();
  const settings = {
    undeleteFor,
    compactDepth,
    compactDead,
    reserve,
    readRate,
    ioMode,
    autoRefresh,
  };
  const given = Object.entries(settings).filter(([, value]) => value);
  const { softDepth, deadPercent } = pool.compaction;
  async function run() {
    const { warnings } = await result(
      api.PUT("/pools/{pool}/settings", {
        params: { path: { pool: pool.name } },
        body: Object.fromEntries(given),
      }),
    );
    return { text: `Changed the pool ${pool.name}.`, warnings };
  }
  const options = given.flatMap(([field, value]) =>
    option(`--${field.replace(/[A-Z]/g, (c) => `-${c.toLowerCase()}`)}`, value),
  );
  return (
    <ActionDialog
      title={`Settings of ${pool.name}`}
      submitLabel="Save"
      command={command("pool set", pool.name, options)}
      ready={given.length > 0}
      run={run}
    >
      <TextInput
        label="Time for undo"
        placeholder={pool.undeleteSeconds ? span(pool.undeleteSeconds * 1000) : "none"}
        description="How long deleted snapshots and disks stay recoverable: 24h, 7d or none."
        data-autofocus
        name="undeleteFor"
        {...undeleteInput}
      />
      <TextInput
        label="Compact above this depth"
        placeholder={`${softDepth ?? "off"}`}
        description="Merge deleted layers into clones that have more layers than this."
        name="compactDepth"
        {...depthInput}
      />
      <TextInput
        label="Reclaim unreferenced data"
        placeholder={deadPercent ? `${deadPercent}%` : "off"}
        description="Free the blocks that nothing reads when they reach this share, such as 30%."
        name="compactDead"
        {...deadInput}
      />
      <TextInput
        label="Reserve"
        placeholder="Unchanged"
        description="Free space that imports and merges leave untouched: 20G, 3% or usual."
        name="reserve"
        {...reserveInput}
      />
      <TextInput
        label="Read limit"
        placeholder="Unchanged"
        description="Bytes per second that mirrors, backups and replicas read, such as 50M; 0 for no limit."
        name="readRate"
        {...readRateInput}
      />
      {ioModeField}
      <NativeSelect
        label="Auto-refresh"
        description="Upkeep makes running VMs release deleted layers, which pauses a libvirt guest briefly."
        data={[
          { value: "", label: "Unchanged" },
          { value: "on", label: "On (the default)" },
          { value: "off", label: "Off" },
        ]}
        name="autoRefresh"
        {...autoRefreshInput}
      />
    </ActionDialog>
  );
}

export function ReleaseDialog({ pool }: { pool: string }) {
  async function run() {
    const done = await result(
      longApi.POST("/pools/{pool}/collect", { params: { path: { pool } }, body: {} }),
    );
    const held = done.heldBytes ? ` ${size(done.heldBytes)} is still held open.` : "";
    const unknown = done.heldBytes === null ? " Some processes could not be inspected." : "";
    return {
      text: `Freed ${size(Math.max(0, done.freedBytes))}.${held}${unknown}`,
      warnings: done.warnings,
    };
  }
  return (
    <ActionDialog
      title={`Release space in ${pool}`}
      submitLabel="Release"
      command={command("pool collect", pool)}
      run={run}
    >
      <p>
        Removes the layers that are no longer needed, and makes running VMs release them. This
        pauses a libvirt guest briefly.
      </p>
    </ActionDialog>
  );
}

async function examine(pool: string, fix: boolean) {
  const report = await result(
    (fix ? longApi : api).POST("/pools/{pool}/doctor", {
      params: { path: { pool } },
      body: { fix },
    }),
  );
  return report.pools.flatMap((each) => each.ailments);
}

export function ExamineDialog({ pool }: { pool: string }) {
  const query = useQuery({
    queryKey: ["doctor", pool],
    ...STATIC,
    gcTime: 0,
    queryFn: () => examine(pool, false),
  });
  async function run() {
    const findings = await examine(pool, true);
    const left = findings.filter((each) => !each.mended);
    return {
      text: `Repaired ${count(findings.length - left.length, "problem")}.`,
      warnings: left.map((each) => each.problem),
    };
  }
  return (
    <ActionDialog
      title={`Examine ${pool}`}
      submitLabel="Repair"
      command={command("doctor", pool, "--fix")}
      ready={query.data?.some((each) => each.repair) ?? false}
      run={run}
    >
      <Loaded query={query}>
        {(findings) =>
          findings.length === 0 ? (
            <Note tone="good">No problems found.</Note>
          ) : (
            findings.map(({ file, problem, repair, cure }) => (
              <Note
                key={`${file} ${problem}`}
                tone={repair ? "warn" : "bad"}
                title={message(problem)}
              >
                {repair ? `Repair: ${repair}` : cure}
              </Note>
            ))
          )
        }
      </Loaded>
    </ActionDialog>
  );
}
