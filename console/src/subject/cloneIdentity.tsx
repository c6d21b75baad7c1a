// SPDX-License-Identifier: Apache-2.0
import { Checkbox, Text, Textarea, TextInput } from "@mantine/core";
import { useState } from "react";
import { option } from "../format/command";
import { useFlag, useText } from "../ui/state";

/** Like `useText`, for a text area whose indentation matters. */
function useDocument() {
  const [value, setValue] = useState("");
  const onChange = (event: { target: { value: string } }) => setValue(event.target.value);
  const input = { value, onChange, rows: 3, resize: "vertical", spellCheck: false } as const;
  return [value.trim() ? value : undefined, input] as const;
}

/** The options that give VM clones their own identity: as inputs, request fields and arguments. */
export function useCloneIdentity(resumable: boolean) {
  const [resume, resumeInput] = useFlag();
  const [cloudInit, cloudInitInput] = useFlag();
  const [sysprep, sysprepInput] = useFlag();
  const [start, startInput] = useFlag();
  const [userData, userDataInput] = useDocument();
  const [sshKeys, sshKeysInput] = useDocument();
  const [network, networkInput] = useDocument();
  const [address, addressInput] = useText();
  const own = cloudInit || sysprep;

  const body = {
    userData: cloudInit ? (userData ?? "") : undefined,
    sshKeys: own ? sshKeys : undefined,
    networkConfig: cloudInit ? network : undefined,
    firstAddress: (cloudInit && network && address) || undefined,
    sysprep,
    start,
  };
  const words = [
    ...option("--cloud-init", cloudInit && (userData ? "user-data.yaml" : "/dev/null")),
    ...option("--ssh-key", body.sshKeys && "key.pub"),
    ...option("--network-config", body.networkConfig && "network.yaml"),
    ...option("--first-address", body.firstAddress),
    sysprep && "--sysprep",
    start && "--start",
  ];
  const inputs = (
    <>
      <Checkbox
        label="New identity with cloud-init"
        description="If the guest does not run cloud-init, or has a seed inside its image, the clones keep the original's identity."
        {...cloudInitInput}
      />
      <Checkbox
        label="New identity with virt-sysprep"
        description="For Linux guests that have booted before, or that have no cloud-init."
        name="sysprep"
        {...sysprepInput}
      />
      {own ? (
        <Textarea
          label="Public SSH keys"
          description={`One per line, for ${cloudInit ? "the image's default user" : "root"}.`}
          name="sshKeys"
          {...sshKeysInput}
        />
      ) : (
        <Text size="sm">
          Without either, a clone has the original's host name, machine ID and SSH host keys, and no
          network if its settings name the original's MAC address.
        </Text>
      )}
      {cloudInit && (
        <>
          <Textarea
            label="User data"
            placeholder="#cloud-config"
            name="userData"
            {...userDataInput}
          />
          <Textarea
            label="Network configuration"
            description={`DHCP by default. \${address} and \${name} differ for each clone.`}
            name="networkConfig"
            {...networkInput}
          />
        </>
      )}
      {body.networkConfig && (
        <TextInput
          label="First address"
          placeholder="192.0.2.10/24"
          name="firstAddress"
          {...addressInput}
        />
      )}
      <Checkbox label="Start after cloning" name="start" {...startInput} />
    </>
  );
  const resumeField = resumable && (
    <Checkbox
      label="Resume from the snapshot's memory"
      description="A Linux guest gets its own identity through its agent. The secrets in its processes stay shared."
      name="resume"
      {...resumeInput}
    />
  );
  if (resumable && resume) {
    return { body: { resume }, words: ["--resume"], inputs: <>{resumeField}</>, starts: true };
  }
  return {
    body,
    words,
    inputs: (
      <>
        {resumeField}
        {inputs}
      </>
    ),
    starts: start,
  };
}
