// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.pool.ConfiguredPool;
import io.varve.api.pool.IoMode;
import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.SetPool;
import io.varve.api.pool.Switch;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Sets what a pool does by itself, and how it makes layers.
@Command(
    name = "set",
    description = {
      "Changes the settings of a pool.",
    },
    footer = {
      "  varve pool set main --undelete-for 24h",
      "  varve pool set main --reserve 20G",
      "  varve pool set main --read-rate 50M",
      "  varve pool set main --undelete-for none",
      "  varve pool set main --compact-depth 64 --compact-dead 30%%",
      "  varve pool set main --extended-l2 off",
      "  varve pool set main --io-mode direct",
      "  varve pool set main --auto-refresh off",
    })
@OptionGroup(
    title = "Common options",
    options = {"--undelete-for", "--reserve", "--read-rate"})
@OptionGroup(
    title = "Free space",
    options = {"--compact-depth", "--compact-dead", "--auto-refresh"},
    text =
        "The pool is compacted whenever its jobs run ('varve pool compact'), which never"
            + " deletes a snapshot. After the undelete period, the next delete, 'varve job run'"
            + " or 'varve pool collect' frees the space. The default reserve is 5% of the file"
            + " system, and at most 1 GiB; VARVE_RESERVE overrides it.")
@OptionGroup(
    title = "I/O",
    options = {"--extended-l2", "--io-mode"},
    text =
        "With subclusters, the first write after a snapshot does not copy the rest of its"
            + " cluster. They require QEMU 5.2 or newer. With direct I/O, 'varve serve' bypasses"
            + " the host's page cache for the disks that it opens from now on. Shared pools are"
            + " direct by default, and other pools buffered.")
@OptionGroup(
    title = "Clusters",
    options = {"--takeover", "--takeover-delay"})
final class PoolSettings extends Action {
  @Parameters(index = "0", paramLabel = "POOL")
  String pool = "";

  @Option(
      names = "--undelete-for",
      paramLabel = "TIME",
      converter = SpanConverter.class,
      description =
          "how long deleted snapshots and disks can be undeleted: 90min, 24h, 7d, 2w or none (the"
              + " default)")
  @Nullable String undeleteFor;

  @Option(
      names = "--compact-depth",
      paramLabel = "N|off",
      description =
          "if a clone has more layers than this, merge the deleted snapshots that only it reads"
              + " into it")
  @Nullable String depth;

  @Option(
      names = "--compact-dead",
      paramLabel = "PERCENT|off",
      description = "reclaim unreferenced data once it reaches this share of the frozen layers")
  @Nullable String dead;

  @Option(
      names = "--extended-l2",
      paramLabel = "on|off",
      description = "whether new layers have subclusters; existing layers do not change")
  @Nullable Switch extendedL2;

  @Option(
      names = "--reserve",
      paramLabel = "SIZE|PERCENT",
      description =
          "free space that imports and merges leave untouched, such as 20G or 3%%; 'usual' restores"
              + " the default")
  @Nullable String reserve;

  @Option(
      names = "--takeover",
      paramLabel = "MODE",
      description =
          "if a host of this shared pool fails: manual (the default), auto (another host takes its"
              + " disks over) or restart (and starts its VMs)")
  @Nullable String takeover;

  @Option(
      names = "--takeover-delay",
      paramLabel = "SECONDS",
      converter = SpanConverter.Seconds.class,
      description = "wait this long after the host's lease has expired (default: 30)")
  @Nullable Integer takeoverDelay;

  @Option(
      names = "--io-mode",
      paramLabel = "MODE",
      description = "buffered, direct or default; a disk's own mode takes precedence")
  @Nullable IoMode ioMode;

  @Option(
      names = "--auto-refresh",
      paramLabel = "on|off",
      description =
          "upkeep makes running VMs release deleted layers, which pauses a libvirt guest"
              + " briefly (default: on)")
  @Nullable Switch autoRefresh;

  @Option(
      names = "--read-rate",
      paramLabel = "SIZE",
      description =
          "limit the reads of mirrors, backups and replicas to this many bytes per second; at"
              + " least 1M, or 0 for no limit")
  @Nullable String readRate;

  @Override
  void run(Session session) {
    ConfiguredPool result =
        session.call(
            PoolOperations.SET,
            SetPool.of(pool)
                .undeleteFor(undeleteFor)
                .compactDepth(depth)
                .compactDead(dead)
                .extendedL2(extendedL2)
                .reserve(reserve)
                .takeover(takeover)
                .takeoverDelay(takeoverDelay)
                .ioMode(ioMode)
                .autoRefresh(autoRefresh)
                .readRate(readRate)
                .build());
    if (result.takeover() != null) {
      session.answer(result, HostTakeover.describe(result.takeover()));
      return;
    }
    Pool after = result.pool();
    String text =
        "pool %s: %s; %s"
            .formatted(pool, PoolText.undelete(after), PoolText.compaction(after.compaction()));
    if (result.reserve() != null) {
      text += "; new layers have " + (after.extendedL2() ? "subclusters" : "no subclusters");
      text += "; reserve: " + PoolText.reserve(session, result.reserve());
    }
    if (ioMode != null) {
      text += "; I/O mode: " + PoolText.ioMode(result.ioMode());
    }
    if (autoRefresh != null) {
      text += "; auto-refresh: " + (autoRefresh == Switch.ON ? "on" : "off");
    }
    if (readRate != null) {
      text += "; read rate: " + PoolText.readRate(session, result.readRate());
    }
    session.answer(result, text);
  }
}
