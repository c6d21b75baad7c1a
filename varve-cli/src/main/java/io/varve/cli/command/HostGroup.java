// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import picocli.CommandLine.Command;

/// `varve host`: what is done to one host of a cluster.
@Command(
    name = "host",
    description = "Moves the disks and VMs of a cluster's host to other hosts.",
    footerHeading = "%nExample:%n",
    footer = "  varve host takeover h1 --restart",
    subcommands = {HostMaintenanceAction.class, HostTakeover.class})
final class HostGroup {}
