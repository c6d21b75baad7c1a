// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.ExitCode;
import io.varve.cli.UsageException;
import io.varve.cli.selftest.Accelerator;
import io.varve.cli.selftest.Report;
import io.varve.cli.selftest.SelfTest;
import io.varve.engine.text.TimeSpan;
import io.varve.ops.json.AmbiguousUnits;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/// The command line of [SelfTest].
@Command(
    name = "self-test",
    description = {
      "Tests Varve with this host's libvirt, KVM and file system. It starts a tiny guest that",
      "writes numbered blocks. It then adopts, snapshots, reverts, clones, backs up and restores",
      "that guest, deletes a snapshot, and checks the data and the freed space.",
      "",
      "The test has its own home, pool and domains, and no network. It removes them at the end,",
      "also if it is killed. The report on standard output has versions and results, and no",
      "private names. Error messages, which may have some, go to standard error.",
      "",
      "Needs virsh, and root for the system's libvirt. The guest is an x86 program: other hosts",
      "emulate it with qemu-system-x86_64, which does not test their KVM. Exits with 0 if all",
      "checks pass.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve self-test",
      "  varve self-test --dir /srv           # test the file system of /srv",
      "  varve self-test --accel tcg --json   # without KVM",
    })
final class SelfTestAction extends Action {
  @Option(
      names = "--dir",
      paramLabel = "DIR",
      description =
          "work in a new directory in DIR (default: libvirt's storage pool 'default', else"
              + " /var/lib/libvirt/images)")
  @Nullable Path dir;

  @Option(
      names = "--accel",
      paramLabel = "NAME",
      description = "kvm, or tcg for emulation (default: kvm if libvirt offers it)")
  @Nullable Accelerator accelerator;

  @Option(names = "--libvirt", paramLabel = "URI", description = "default: qemu:///system")
  String uri = "qemu:///system";

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      converter = SpanConverter.class,
      description = "fail a check that takes longer (default: 60s)")
  String timeoutText = "60s";

  @Option(
      names = "--clean-up",
      description = "only remove what a test left in DIR, as after a crash of the host")
  boolean cleanUp;

  @Override
  void run(Session session) throws Exception {
    session.requireLocal();
    AmbiguousUnits.ofDuration(timeoutText).ifPresent(session::warn);
    Duration timeout = TimeSpan.parse(timeoutText);
    if (!timeout.isPositive()) {
      throw new UsageException("each check needs a time limit", "use --timeout 5min");
    }
    SelfTest test = new SelfTest(CommandTree::run, session.terminal(), uri, dir);
    if (cleanUp) {
      int removed = test.cleanUp();
      session.answer(Map.of("removed", removed), "interrupted tests removed: " + removed);
      return;
    }
    Report report =
        new Report(line -> {
          session.also(List.of(line));
          session.terminal().flush();
        });
    String launcher = System.getProperty("varve.launcher");
    test.run(report, accelerator, timeout, launcher == null ? null : Path.of(launcher));
    session.answer(report.json(), "", report.summary());
    session.exitWith(report.passed() ? ExitCode.OK : ExitCode.ERROR);
  }
}
