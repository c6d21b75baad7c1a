// SPDX-License-Identifier: Apache-2.0

import { Checkbox, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { message } from "../format/message";
import { placeOption } from "../format/place";
import { interval } from "../format/policy";
import { count, hex, size } from "../format/units";
import { ActionButton } from "../ui/ActionButton";
import { ActionDialog } from "../ui/ActionDialog";
import { useChoice } from "../ui/choice";
import { Card, Tag, Time } from "../ui/page";
import { useFlag, useText } from "../ui/state";
import { Empty, Loaded, Note } from "../ui/states";
import { useDestinations } from "./queries";

const LISTED_RANGES = 3;

function affected({ subject, ranges }: Schemas["DamagedFileAffected"]): string {
  const listed = ranges
    .slice(0, LISTED_RANGES)
    .map(({ offset, length }) => `${size(length)} at ${hex(offset)}`);
  if (ranges.length > LISTED_RANGES) listed.push(`${ranges.length - LISTED_RANGES} more`);
  return listed.length > 0 ? `${subject}: ${listed.join(", ")}` : subject;
}

/** With `damaged`, it reads only the files that are known to be damaged. */
export function ScrubDialog({ pool, damaged = false }: { pool: string; damaged?: boolean }) {
  const [rate, rateInput] = useText();
  const [repair, repairInput] = useFlag(damaged);
  const [every, everyInput] = useText();
  const [source, sourceField] = useChoice({
    label: "Read from",
    name: "from",
    description: "A replica of this pool, or the source of its replicas.",
    options: [
      { value: "", label: "Every replica" },
      ...(useDestinations([pool])?.map(placeOption) ?? []),
    ],
    other: { label: "Another host", description: "USER@HOST:POOL, through ssh." },
  });
  const [trust, trustInput] = useFlag();
  const [discard, discardInput] = useFlag();
  const discardChanges = discard && repair && !every;
  const from = repair && !every ? source : "";
  const trustSource = trust && from !== "";
  async function schedule() {
    const { warnings } = await result(
      api.PUT("/pools/{pool}/scrub-schedule", {
        params: { path: { pool } },
        body: { every, rate: rate || undefined, repair },
      }),
    );
    return { text: `Changed the scrub schedule of ${pool}.`, warnings };
  }
  async function scrub() {
    const { pools, warnings = [] } = await result(
      longApi.POST("/scrubs", {
        body: {
          pool,
          rate: rate || undefined,
          repair,
          damaged,
          from: from || undefined,
          trustSource,
          discardChanges,
        },
      }),
    );
    return {
      text: pools
        .map(
          (each) =>
            `${each.pool}: ${count(each.verified, "file")} verified, ${each.added} given checksums, ${each.repaired.length} repaired, ${each.damage.length} damaged.`,
        )
        .join(" "),
      failed: pools.some((each) => each.damage.length > 0),
      warnings: [
        ...pools.flatMap((each) =>
          each.damage.flatMap((file) => [file.problem, ...file.affected.map(affected)]),
        ),
        ...pools.flatMap((each) => each.problems),
        ...warnings,
      ],
    };
  }
  return (
    <ActionDialog
      title={`${damaged ? "Repair" : "Scrub"} ${pool}`}
      submitLabel={every ? "Schedule" : damaged ? "Repair" : "Scrub"}
      command={command(
        "scrub",
        pool,
        option("--every", every),
        option("--rate", rate),
        repair && "--repair",
        damaged && "--damaged",
        option("--from", from),
        trustSource && "--trust-source",
        discardChanges && "--discard-changes",
      )}
      run={every ? schedule : scrub}
    >
      <TextInput
        label="Bytes per second"
        placeholder="200M"
        data-autofocus
        name="rate"
        {...rateInput}
      />
      <Checkbox label="Repair damage from replicas" name="repair" {...repairInput} />
      {repair && !every && sourceField}
      {repair && !every && (
        <Checkbox
          label="Also undo what another program wrote to a snapshot"
          description="The disks that it backs lose those writes. Their VMs must be off."
          name="discardChanges"
          {...discardInput}
        />
      )}
      {from && (
        <Checkbox
          label="Overwrite every replica that differs from it"
          name="trustSource"
          {...trustInput}
        />
      )}
      {!damaged && (
        <TextInput
          label="Repeat every"
          description="Such as 30d, or never to end the schedule. Leave it empty to scrub once, now."
          name="every"
          {...everyInput}
        />
      )}
    </ActionDialog>
  );
}

function AcceptDialog({ pool }: { pool: string }) {
  const [disk, diskInput] = useText();
  async function accept() {
    const { accepted, remaining, warnings } = await result(
      longApi.POST("/pools/{pool}/accepted-damage", {
        params: { path: { pool } },
        body: { disk: disk || undefined },
      }),
    );
    return {
      text: `${count(accepted.length, "file")} got new checksums, ${remaining.length} still damaged.`,
      failed: remaining.length > 0,
      warnings,
    };
  }
  return (
    <ActionDialog
      title={`Keep the changes in ${pool}`}
      submitLabel="Keep"
      destructive
      command={command("scrub", disk ? `${pool}/${disk}` : pool, "--accept")}
      run={accept}
    >
      <Note tone="bad" title="Changed and damaged data get new checksums">
        Neither can be repaired afterwards. Replicas and backups get them with the next snapshot.
      </Note>
      <TextInput
        label="Only this disk"
        description="Leave it empty for the whole pool."
        data-autofocus
        name="disk"
        {...diskInput}
      />
    </ActionDialog>
  );
}

function PoolRow({ status }: { status: Schemas["ScrubStatus"] }) {
  const { pool, coveredLayers, pendingLayers, verifiedSince, every, damage } = status;
  return (
    <li>
      <div className="grow">
        <span className="name">{pool}</span>{" "}
        {damage.length > 0 && <Tag tone="bad">{count(damage.length, "damaged file")}</Tag>}
        <div className="muted small">
          {coveredLayers} of {count(coveredLayers + pendingLayers, "snapshot file")} with checksums
          · {every ? `scrubbed every ${interval(every)}` : "no scheduled scrub"}
          {verifiedSince && (
            <>
              {" "}
              · oldest check <Time value={verifiedSince} />
            </>
          )}
        </div>
        {damage.map((file) => (
          <Note key={file.file} tone="bad" title={message(file.problem)}>
            {file.modified && <div>Another program has changed this file.</div>}
            {file.affected.map((each) => (
              <div key={each.subject}>{affected(each)}</div>
            ))}
          </Note>
        ))}
      </div>
      {damage.some((file) => file.modified) && (
        <ActionButton needs="admin" dialog={<AcceptDialog pool={pool} />}>
          Keep changes
        </ActionButton>
      )}
      {damage.length > 0 && (
        <ActionButton needs="admin" dialog={<ScrubDialog pool={pool} damaged />}>
          Repair
        </ActionButton>
      )}
      <ActionButton needs="admin" aria-label={`Scrub ${pool}`} dialog={<ScrubDialog pool={pool} />}>
        Scrub
      </ActionButton>
    </li>
  );
}

export function Checksums() {
  const query = useQuery({ queryKey: ["scrubs"], queryFn: () => result(api.GET("/scrubs")) });
  return (
    <Card title="Checksums">
      <Loaded query={query}>
        {(pools) =>
          pools.length === 0 ? (
            <Empty title="No pool has checksums">Only virtual storage has them.</Empty>
          ) : (
            <ul className="rows">
              {pools.map((each) => (
                <PoolRow key={each.pool} status={each} />
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}
