// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import picocli.CommandLine.Command;

/// `varve copy serve`, the name of `replica serve` in restricted ssh keys.
@Command(
    name = "copy",
    description = "Serves replicas to a restricted ssh key. 'varve replica' manages them.",
    subcommands = ReplicaGroup.Serve.class,
    footerHeading = "%nExample:%n",
    footer = "  varve copy serve main")
final class CopyGroup {}
