// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.SoftAssertions.assertSoftly;

import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.S3Server;
import io.varve.testkit.Shards;
import io.varve.tests.cli.JobAttempts.Outcome;
import io.varve.tests.cli.JobAttempts.Result;
import io.varve.tests.cli.JobScenario.Job;
import io.varve.tests.cli.JobScenario.State;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// The everyday jobs through the launcher, in every set-up, state of the VM and kind of
/// destination. Each works, or is refused before any change with advice that reaches its goal or
/// names the set-up that can. The results must be those of the manual's table.
///
/// `-Dvarve.jobs=REGEX` selects scenarios by name.
@Tag("libvirt")
@Tag("essential")
@Shards(6)
class JobTableIT {
  private static S3Server s3;
  private static SshDaemon sshd;
  private static LibvirtDaemon daemon;

  @BeforeAll
  static void startServices(@TempDir Path folder) throws Exception {
    Path home = folder.resolve("nas");
    new Cli(home).ok("pool", "create", "vault", folder.resolve("vault").toString());
    s3 = new S3Server(folder.resolve("s3"), "minio");
    sshd =
        SshDaemon.start(
            folder.resolve("ssh"),
            "PATH=%s:$PATH VARVE_HOME=%s sh -c \\\"$SSH_ORIGINAL_COMMAND\\\""
                .formatted(PackagedProgram.launcher().getParent(), home));
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopServices() throws IOException {
    try (S3Server _ = s3;
        SshDaemon _ = sshd;
        LibvirtDaemon _ = daemon) {
      daemon = null;
    }
  }

  static Stream<JobScenario> scenarios() {
    String wanted = System.getProperty("varve.jobs", ".*");
    return JobScenario.all(Effort.isExhaustive()).stream()
        .filter(each -> each.toString().matches(wanted));
  }

  @ParameterizedTest
  @MethodSource("scenarios")
  void eachJobEndsWell(JobScenario scenario) throws Exception {
    Map<Job, Outcome> outcomes = new LinkedHashMap<>();
    String vm =
        "web%d%d%d"
            .formatted(
                scenario.setUp().ordinal(),
                scenario.destination().ordinal(),
                scenario.state().ordinal());
    try (JobBed bed = new JobBed(scenario, vm, daemon, sshd, s3)) {
      JobAttempts attempts = new JobAttempts(scenario, bed);
      for (Job job : scenario.jobs()) {
        Outcome outcome = attempts.run(job);
        outcomes.put(job, outcome);
        System.out.printf("%s %s: %s%s%n", scenario, job, outcome.result(), outcome.transcript());
      }
    }

    List<String> manual = manual();
    assertSoftly(softly ->
        outcomes.forEach((job, outcome) ->
            softly
                .assertThat(outcome.result())
                .as("%s: %s%s", scenario, job, outcome.transcript())
                .isEqualTo(expected(manual, scenario, job))));
  }

  @Test
  void directBackupsAndAdoptedDisksHaveTheSameCommands() throws IOException {
    List<String> manual = manual();
    List<String> titles = cells(manual, "Job");
    for (Job job : EnumSet.complementOf(EnumSet.of(Job.WHERE))) {
      List<String> row = cells(manual, job.title);
      assertThat(row.get(titles.indexOf("Direct backups")))
          .as(job.title)
          .isEqualTo(row.get(titles.indexOf("Adopted")));
    }
  }

  private static List<String> manual() throws IOException {
    return Files.readAllLines(Path.of(System.getProperty("varve.root"), "docs/guide/README.md"));
  }

  private static Result expected(List<String> manual, JobScenario scenario, Job job) {
    if (job == Job.WHERE) {
      return scenario.setUp() == JobScenario.SetUp.DIRECT ? Result.UNSUPPORTED : Result.WORKS;
    }
    String cell =
        cells(manual, job.title).get(cells(manual, "Job").indexOf(scenario.setUp().title));
    State state = scenario.state();
    boolean inPlace =
        EnumSet.of(JobScenario.SetUp.DIRECT, JobScenario.SetUp.IN_PLACE).contains(scenario.setUp());
    return switch (cell) {
      case "yes" -> Result.WORKS;

      case "no" -> Result.UNSUPPORTED;
      case "off, or `--restart`" ->
          state == State.OFF || (state == State.SAVED && inPlace)
              ? Result.WORKS
              : Result.AFTER_ADVICE;
      case "if not running", "if running, needs `--memory`", "`--full`, if not running" ->
          state == State.RUNNING ? Result.AFTER_ADVICE : Result.WORKS;
      default -> throw new AssertionError("the manual's table has the unknown cell: " + cell);
    };
  }

  private static List<String> cells(List<String> manual, String first) {
    String row =
        manual.stream()
            .filter(line -> line.startsWith("| " + first + " |"))
            .findFirst()
            .orElseThrow();
    return Stream.of(row.split("\\|")).map(String::strip).toList();
  }
}
