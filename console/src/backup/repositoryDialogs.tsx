// SPDX-License-Identifier: Apache-2.0

import { Checkbox, NativeSelect, Textarea, TextInput } from "@mantine/core";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { longApi } from "../api/operations";
import { command, option } from "../format/command";
import { diskName } from "../format/place";
import { typedTime } from "../format/time";
import { count, size } from "../format/units";
import { SubjectChoice } from "../settings/SubjectChoice";
import { ActionDialog } from "../ui/ActionDialog";
import { useFlag, useText } from "../ui/state";
import { Note } from "../ui/states";
import { AUTO_PRUNE, shownLocation, useCredentials, usePassword } from "./secrets";

export type Repository = Schemas["BackupRepository"];

export const repositoryUrl = (name: string) => `/backups/${encodeURIComponent(name)}`;

type RepositoryProps = {
  known?: Repository;
  /** For a restore, where an empty location is a mistake. */
  mustExist?: boolean;
};

/** Adds a repository, or changes the settings of `known`. An empty field keeps its setting. */
export function RepositoryDialog({ known, mustExist }: RepositoryProps) {
  const [name, nameInput] = useText(known?.name);
  const [location, locationInput] = useText(known?.location);
  const [password, passwordFields, confirmed] = usePassword();
  const [credentials, credentialFields] = useCredentials(!known);
  const [region, regionInput] = useText();
  const [certificates, setCertificates] = useState("");
  const [lock, lockInput] = useText();
  const [asOf, asOfInput] = useText();
  const [rate, rateInput] = useText();
  const [verify, verifyInput] = useText();
  const [accepted, acceptedInput] = useFlag();
  const [addressing, setAddressing] = useState("");
  const [recreate, recreateInput] = useFlag();
  const [prunes, prunesInput] = useFlag(known?.autoPrune);
  const autoPrune = prunes === Boolean(known?.autoPrune) ? undefined : prunes;
  const needsPassword = !known || recreate || autoPrune === true;
  const isBucket = location.startsWith("s3:");
  const locks = isBucket && !/^(none|0|)$/.test(lock);
  const bucket = isBucket
    ? {
        credentials,
        region: region || undefined,
        addressing: addressing || undefined,
        certificates: certificates.trim() || undefined,
        lock: lock || undefined,
        asOf: typedTime(asOf),
      }
    : {};
  async function run() {
    const { created, warnings = [] } = await result(
      longApi.PUT("/repositories/{repository}", {
        params: { path: { repository: name } },
        body: {
          location,
          password: needsPassword ? password : undefined,
          recreate,
          autoPrune,
          rate: rate || undefined,
          verify: verify || undefined,
          ...bucket,
        },
      }),
    );
    if (created && mustExist) {
      await result(
        api.DELETE("/repositories/{repository}", { params: { path: { repository: name } } }),
      );
      throw new Error(
        `There are no backups in ${location}. Check the location, and that its drive is mounted. This attempt has left an empty repository there.`,
      );
    }
    const needed = isBucket ? "the location, the access key and the password" : "the password";
    const advice = created ? [`Keep ${needed} away from this host, for a restore.`] : [];
    return {
      text: `${created ? "Created" : known ? "Changed" : "Added"} the repository ${name}.`,
      warnings: [...advice, ...warnings],
      page: repositoryUrl(name),
    };
  }
  const hint = (initial: string) => (known ? "unchanged" : initial);
  return (
    <ActionDialog
      title={known ? `Change the repository ${name}` : "Add a repository"}
      submitLabel={known ? "Save" : "Add"}
      command={command(
        "repo add",
        name || "NAME",
        shownLocation(location),
        needsPassword && ["--password-file", "FILE"],
        recreate && "--recreate",
        autoPrune !== undefined && (autoPrune ? "--auto-prune" : "--no-auto-prune"),
        option("--credentials", bucket.credentials && "FILE"),
        option("--region", bucket.region),
        option("--addressing", bucket.addressing),
        option("--cacert", bucket.certificates && "FILE"),
        option("--lock", bucket.lock),
        option("--as-of", bucket.asOf),
        option("--rate", rate),
        option("--verify", verify),
      )}
      ready={(!needsPassword || confirmed) && (accepted || !locks)}
      run={run}
    >
      {!known && (
        <>
          <TextInput label="Name" name="repository" required data-autofocus {...nameInput} />
          <TextInput
            label="Location"
            description={`s3:https://HOST/BUCKET, or a directory on the server.${mustExist ? "" : " Varve creates a repository there, or uses the existing one."}`}
            name="location"
            required
            {...locationInput}
          />
        </>
      )}
      {known && (
        <Checkbox
          label="Create it again if it is lost"
          description="If the location has no repository, starts an empty one with the same settings. Check first that its file system is mounted."
          name="recreate"
          {...recreateInput}
        />
      )}
      <Checkbox {...AUTO_PRUNE} {...prunesInput} />
      {needsPassword && passwordFields}
      {isBucket && (
        <>
          {credentialFields}
          <TextInput
            label="Region"
            name="region"
            placeholder={hint("from the host name, or us-east-1")}
            {...regionInput}
          />
          <NativeSelect
            label="Addressing"
            name="addressing"
            data={[
              { value: "", label: hint("as in the location") },
              { value: "path", label: "HOST/BUCKET" },
              { value: "virtual", label: "BUCKET.HOST" },
            ]}
            value={addressing}
            onChange={(event) => setAddressing(event.target.value)}
          />
          <Textarea
            label="CA certificates"
            name="certificates"
            placeholder={hint("In PEM format, if the server has a private CA")}
            value={certificates}
            onChange={(event) => setCertificates(event.target.value)}
          />
          <TextInput
            label="Object Lock"
            description="The least time for which nobody can delete an object, such as 30d; or none."
            name="lock"
            placeholder={known?.lock ?? "none"}
            {...lockInput}
          />
          {locks && (
            <Checkbox
              label={`I accept that locked data cannot be deleted for ${lock} or up to a third longer, and is billed until then`}
              {...acceptedInput}
            />
          )}
          {!known && (
            <TextInput
              label="As of"
              description="Reads the bucket as it was before objects were deleted or overwritten, and never writes to it."
              placeholder="Now; or a time, such as 3d or yesterday 18:00"
              name="asOf"
              {...asOfInput}
            />
          )}
        </>
      )}
      <TextInput
        label="Upload limit"
        description="Bytes per second, such as 10M; 0 for none."
        name="rate"
        placeholder={hint("none")}
        {...rateInput}
      />
      <TextInput
        label="Verification"
        description={`Upkeep reads all data back within this time, such as 30d; or none.${isBucket ? " The provider may bill that download." : ""}`}
        name="verify"
        placeholder={known ? (known.verification.period ?? "none") : isBucket ? "none" : "30d"}
        {...verifyInput}
      />
    </ActionDialog>
  );
}

export function RemoveDialog({ repository }: { repository: string }) {
  async function run() {
    const params = { path: { repository } };
    const { warnings } = await result(api.DELETE("/repositories/{repository}", { params }));
    return { text: `Removed the repository ${repository}.`, warnings, page: "/backups" };
  }
  return (
    <ActionDialog
      title={`Remove the repository ${repository}`}
      submitLabel="Remove"
      destructive
      command={command("repo remove", repository)}
      run={run}
    >
      <Note tone="warn">
        Its backups stay, but this host deletes its key and no longer extends their locks. You need
        the password to add it again.
      </Note>
    </ActionDialog>
  );
}

export function BackUpDialog({ repository, ...given }: { repository: string; what?: string }) {
  const [what, setWhat] = useState(given.what ?? "");
  const [keep, keepInput] = useText();
  const [follow, followInput] = useFlag(!given.what);
  const [takeOver, takeOverInput] = useFlag();
  async function run() {
    const { backups, failed, warnings } = await result(
      longApi.POST("/repositories/{repository}/backups", {
        params: { path: { repository } },
        body: { what, follow, takeOver, keep: keep || undefined },
      }),
    );
    const written = backups.filter((each) => each.created).length;
    const uploaded = size(backups.reduce((sum, each) => sum + each.uploadedBytes, 0));
    return {
      text: `Wrote ${count(written, "backup")} to ${repository}; uploaded ${uploaded}.`,
      failed: failed.length > 0,
      warnings: [
        ...failed.map((each) => `${diskName(each.disk)}: ${each.reason}. ${each.cure}`),
        ...warnings,
      ],
      page: repositoryUrl(repository),
    };
  }
  return (
    <ActionDialog
      title={`Back up to ${repository}`}
      submitLabel="Back up"
      command={command(
        "backup create",
        what || "WHAT",
        repository,
        follow && "--follow",
        option("--keep", keep),
        takeOver && "--take-over",
      )}
      run={run}
    >
      <SubjectChoice value={what} onChange={setWhat} />
      <TextInput
        label="Retention"
        description="Such as 30d,12mo, or all. Older backups are deleted."
        name="keep"
        placeholder="that of the previous backup, or of the VM's schedule"
        {...keepInput}
      />
      <Checkbox label="Back up on every upkeep" name="follow" {...followInput} />
      <Checkbox
        label="Take over"
        name="takeOver"
        description="Continues the backups from this host, even if the VM was restored elsewhere."
        {...takeOverInput}
      />
    </ActionDialog>
  );
}

export function CheckDialog({ repository }: { repository: string }) {
  const [readData, readDataInput] = useFlag();
  async function run() {
    const { ok, backups, problems, warnings } = await result(
      longApi.POST("/repositories/{repository}/check", {
        params: { path: { repository } },
        body: { readData },
      }),
    );
    const found = ok ? "no problems" : count(problems.length, "problem");
    return {
      text: `Checked ${count(backups, "backup")} in ${repository}: ${found}.`,
      failed: !ok,
      warnings: [...problems, ...(warnings ?? [])],
    };
  }
  return (
    <ActionDialog
      title={`Check ${repository}`}
      submitLabel="Check"
      command={command("backup check", repository, readData && "--read-data")}
      run={run}
    >
      <Note tone="info">Checks that every backup is complete, and locked if it should be.</Note>
      <Checkbox
        label="Download and verify all data"
        description="Finds damaged objects. The provider may bill the transfer."
        name="readData"
        {...readDataInput}
      />
    </ActionDialog>
  );
}
