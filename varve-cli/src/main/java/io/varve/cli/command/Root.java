// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/// The top-level command, and the options that every command accepts before or after its name.
@Command(
    name = "varve",
    description = {
      "Protects KVM virtual machines with snapshots, replicas and backups, and clones",
      "them. A snapshot is not a backup: it is lost with its disk.",
    },
    footerHeading = "%nStart here:%n",
    footer = {
      "  varve demo                                # a tour in a temporary directory",
      "  varve vm list                             # the VMs and libvirt's domains",
      "  varve status                              # is every VM protected?",
      "  varve console                             # work in a browser",
      "Undo an upgrade, or clone a template:",
      "  varve vm snapshot DOMAIN@before           # offers to move its disks to a pool",
      "  varve vm revert DOMAIN@before --restart",
      "  varve vm clone DOMAIN web",
      "Back up this host every night:",
      "  varve repo add usb /mnt/usb --password-file backup.password --auto-prune",
      "  varve vm protect --all --direct --keep 7d --quiesce --to repo::usb",
      "Get a file, a VM or the host back:",
      "  varve snapshot files repo::usb/DOMAIN /etc/hosts --to hosts.old",
      "  varve vm restore repo::usb/DOMAIN --pool main --as restored",
      "  varve vm restore repo::usb --all --pool main --to-original",
    })
final class Root {
  private final Terminal terminal;

  @Option(
      names = {"-h", "--help"},
      usageHelp = true,
      scope = ScopeType.INHERIT,
      order = 900,
      description = "show this help")
  boolean help;

  @Option(
      names = {"-V", "--version"},
      versionHelp = true,
      order = 909,
      description = "print the version")
  boolean version;

  @Option(
      names = "--home",
      paramLabel = "DIR",
      scope = ScopeType.INHERIT,
      order = 901,
      description = {
        "home directory (default: $$VARVE_HOME, else",
        "/var/lib/varve if writable, else",
        "~/.local/state/varve)",
      })
  @Nullable Path home;

  @Option(
      names = "--json",
      scope = ScopeType.INHERIT,
      order = 902,
      description = "print results and errors as JSON")
  boolean json;

  @Option(
      names = {"-H", "--no-header"},
      scope = ScopeType.INHERIT,
      order = 903,
      description = "print tab-separated tables without a header")
  boolean script;

  @Option(
      names = {"-p", "--exact"},
      scope = ScopeType.INHERIT,
      order = 904,
      description = "print sizes in bytes and times in ISO 8601")
  boolean exact;

  @Option(
      names = {"-y", "--yes"},
      scope = ScopeType.INHERIT,
      order = 905,
      description = "do not ask for confirmation")
  boolean yes;

  @Option(
      names = "--progress",
      negatable = true,
      scope = ScopeType.INHERIT,
      order = 906,
      description = "show or hide progress (default: show if standard error is a terminal)")
  @Nullable Boolean progress;

  @Option(
      names = "--ascii",
      scope = ScopeType.INHERIT,
      order = 907,
      description = "draw trees in ASCII (default in a locale without UTF-8)")
  boolean ascii;

  @Option(
      names = "--debug",
      scope = ScopeType.INHERIT,
      order = 908,
      description = "print stack traces of errors (or set VARVE_DEBUG=1)")
  boolean debug;

  @Option(
      names = "--server",
      paramLabel = "URL",
      scope = ScopeType.INHERIT,
      order = 910,
      description =
          "run on this server, with the token in $$VARVE_TOKEN; paths and sockets are then the"
              + " server's (default: $$VARVE_SERVER)")
  @Nullable String server;

  @Option(
      names = "--fingerprint",
      paramLabel = "SHA256",
      scope = ScopeType.INHERIT,
      order = 911,
      description = "trust only this server certificate (default: $$VARVE_FINGERPRINT)")
  @Nullable String fingerprint;

  @Option(
      names = "--ca",
      paramLabel = "FILE",
      scope = ScopeType.INHERIT,
      order = 912,
      description = "trust the certificates in this local PEM file (default: $$VARVE_CA)")
  @Nullable Path ca;

  /// A write to standard output has failed and was reported.
  boolean outputLost;

  Root(Terminal terminal) {
    this.terminal = terminal;
  }

  /// True if commands run on a server. `--home` overrides `VARVE_SERVER`.
  boolean isRemote() {
    return server != null || (home == null && !terminal.variable("VARVE_SERVER").isEmpty());
  }

  Terminal terminal() {
    return terminal;
  }
}
