// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import picocli.CommandLine.Command;

/// `varve replica`: replication. [CopyGroup] is its earlier spelling.
@Command(
    name = "replica",
    description = {
      "Replicates disks to other pools and hosts.",
      "A sender can add snapshots to its replicas, but cannot delete or overwrite one.",
      "The receiver has its own retention.",
    },
    subcommands = {
      CopyGroup.Send.class,
      CopyGroup.Receive.class,
      CopyGroup.Serve.class,
      CopyGroup.ListAll.class,
      ReplicaVms.class,
      CopyVerify.class,
      CopyGroup.Accept.class,
      CopyGroup.Forget.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve replica send shop usb", "  varve replica list"})
final class ReplicaGroup {}
