// SPDX-License-Identifier: Apache-2.0

import { Button, Group, TextInput } from "@mantine/core";
import { type UseMutationResult, useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { refresh } from "../api/queries";
import { RepositoryDialog } from "../backup/repositoryDialogs";
import { option } from "../format/command";
import { placeOption, repositoryOf } from "../format/place";
import { typedTime } from "../format/time";
import { count } from "../format/units";
import { useProtectionDestinations } from "../protection/queries";
import { words } from "../protection/settings";
import { usePoolChoice } from "../settings/PoolChoice";
import { ActionButton } from "../ui/ActionButton";
import { useChoice } from "../ui/choice";
import { useText } from "../ui/state";
import { ErrorNote, Note, Warnings } from "../ui/states";
import { SYSTEM_LIBVIRT } from "./rule";

export type Preset = { source?: string; libvirt?: string };

const DRIVE = { value: "new drive", label: "The backup drive of another host…" };

type DirectoryProps<T> = {
  label: string;
  placeholder: string;
  action: string;
  mutation: UseMutationResult<T, Error, string>;
};

/** A directory with its own button, because the server plans only with pools that it has. */
function PoolDirectory<T>({ action, mutation, ...field }: DirectoryProps<T>) {
  const [folder, input] = useText();
  return (
    <>
      <Group align="flex-end" gap="xs">
        <TextInput className="grow" name="folder" {...field} {...input} />
        <Button
          variant="default"
          loading={mutation.isPending}
          onClick={() => mutation.mutate(folder)}
        >
          {action}
        </Button>
      </Group>
      {mutation.error && <ErrorNote error={mutation.error} />}
    </>
  );
}

function NewPool({ name, onCreate }: { name: string; onCreate: () => void }) {
  const create = useMutation({
    mutationFn: (folder: string) => result(api.POST("/pools", { body: { name, folder } })),
    onMutate: onCreate,
    onSuccess: refresh,
  });
  return (
    <PoolDirectory
      label="New pool for the restored disks"
      placeholder="/srv/varve"
      action="Create the pool"
      mutation={create}
    />
  );
}

/** The pool on a drive once it has been added to this host, and the fields that add it. */
function useDrive() {
  const rescan = useMutation({
    mutationFn: (folder: string) => result(longApi.POST("/pool-rescans", { body: { folder } })),
    onSuccess: refresh,
  });
  const found = rescan.data;
  const fields = (
    <>
      <PoolDirectory
        label="Directory"
        placeholder="/backup/varve"
        action="Add the drive"
        mutation={rescan}
      />
      {found ? (
        <Note tone="good">
          Added the pool {found.pool}, with {count(found.disks, "disk")}.
        </Note>
      ) : (
        <div className="spread">
          <span className="muted">An encrypted drive or a bucket needs its password.</span>
          <ActionButton needs="admin" dialog={<RepositoryDialog mustExist />}>
            Add a repository
          </ActionButton>
        </div>
      )}
      <Warnings of={found?.warnings} />
    </>
  );
  return { drive: found?.pool, adding: rescan.isPending, driveFields: fields };
}

/** What a host's restore and a drill have in common: which VMs, from where, and into which pool. */
export function useHostSource(preset: Preset, purpose: "restore" | "drill") {
  const known = useProtectionDestinations([], true);
  const { drive, adding, driveFields } = useDrive();
  // A new pool joins the list of sources, and must not become the default.
  const [pinned, pin] = useState<string>();
  const [chosen, sourceField] = useChoice({
    label: "Restore from",
    name: "source",
    // Nor must a destination that is recorded on the drive.
    initial: adding ? DRIVE.value : (drive ?? preset.source ?? pinned ?? known?.find(repositoryOf)),
    options: known && [...known.map(placeOption), DRIVE],
    other: { label: "A backup host", description: "USER@HOST:POOL, through ssh." },
    focus: true,
  });
  const source = chosen === DRIVE.value ? (drive ?? "") : chosen;
  // A drill does not write to its source.
  const [pool, poolField] = usePoolChoice({
    except: purpose === "drill" ? source : "",
    avoid: source,
    mirrors: true,
  });
  const [except, exceptInput] = useText();
  const [before, beforeInput] = useText();
  const [fromHost, fromHostInput] = useText();
  const [libvirt, libvirtInput] = useText(preset.libvirt ?? SYSTEM_LIBVIRT);
  const body = {
    source,
    pool,
    except: words(except),
    before: typedTime(before),
    fromHost: words(fromHost),
    libvirt: libvirt === SYSTEM_LIBVIRT ? undefined : libvirt,
  };
  return {
    body,
    ready: source !== "" && pool !== "",
    options: [
      source || "SOURCE",
      "--all",
      ...option("--pool", pool),
      ...body.except.flatMap((each) => option("--except", each)),
      ...option("--before", body.before),
      ...body.fromHost.flatMap((each) => option("--from-host", each)),
      ...option("--libvirt", body.libvirt),
    ],
    fields: (
      <>
        {sourceField}
        {(chosen === DRIVE.value || chosen === drive) && driveFields}
        {pool
          ? poolField
          : source &&
            known && (
              <NewPool name={source === "main" ? "drill" : "main"} onCreate={() => pin(source)} />
            )}
      </>
    ),
    moreFields: (
      <>
        <TextInput
          label="VMs to leave out"
          name="except"
          placeholder="None; or names and patterns, such as build test-*"
          {...exceptInput}
        />
        <TextInput
          label="Only backups before"
          name="before"
          placeholder="Now; or a time, such as 3d or yesterday 18:00"
          {...beforeInput}
        />
        <TextInput
          label="Only the VMs of the host"
          name="fromHost"
          placeholder="Needed if several hosts use the source"
          {...fromHostInput}
        />
        <TextInput label="libvirt connection" name="libvirt" required {...libvirtInput} />
      </>
    ),
  };
}
