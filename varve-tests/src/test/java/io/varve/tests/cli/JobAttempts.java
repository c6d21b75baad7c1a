// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.cli.JobScenario.Job;
import io.varve.tests.cli.JobScenario.SetUp;
import io.varve.tests.cli.JobScenario.State;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Runs the jobs of one [JobScenario] through the launcher, and follows the advice of each refusal.
final class JobAttempts {
  private static final int MOST_STEPS = 2;

  /// A command up to the end of its sentence or clause.
  private static final Pattern COMMAND =
      Pattern.compile(
          "(?<=: |['`(])(?:varve|virsh) (?:'[^' ]*'|[^'`,;\\n])+?(?=\\.? *$|\\. |[,;`)]|'(?:"
              + " |\\.|$)| \\()",
          Pattern.MULTILINE);

  private static final Pattern OPTION =
      Pattern.compile("(?:[Aa]dd|[Uu]se|[Gg]ive|with) (--[a-z-]+)");
  private static final Pattern SHUT_DOWN =
      Pattern.compile("(?i)\\b(shut \\w+( \\w+)? down|stop the VM)");

  enum Result {
    WORKS,
    /// The advice of a refusal has reached the goal.
    AFTER_ADVICE,
    /// The refusal names the set-up that can do the job.
    UNSUPPORTED,
    /// It was refused, and the advice has led nowhere.
    DEAD_END,
    /// It succeeded without reaching its goal.
    FALSE_SUCCESS
  }

  record Outcome(Result result, String transcript) {}

  private interface Goal {
    boolean isReached(PackagedProgram.Ran last) throws IOException;
  }

  private final JobScenario scenario;
  private final JobBed bed;
  private final String vm;
  private boolean sent;

  JobAttempts(JobScenario scenario, JobBed bed) {
    this.scenario = scenario;
    this.bed = bed;
    this.vm = bed.vm;
  }

  Outcome run(Job job) throws IOException, InterruptedException {
    return switch (job) {
      case PROTECT -> protect();
      case SNAPSHOT -> snapshot();
      case STATUS -> attempt("status", ran -> ran.out().contains(vm));
      case SHOW -> attempt("vm show " + vm, ran -> ran.out().contains("@first"));
      case WHERE -> attempt("where %s 7M".formatted(bed.disk()), ran -> ran.out().contains("data"));
      case FILES ->
          attempt(
              "snapshot files %s@first /greeting --stdout".formatted(vm),
              ran -> ran.out().equals(JobBed.GREETING));
      case CLONE ->
          attempt(
              "vm clone %s@first %s-clone --adopt%s"
                  .formatted(vm, vm, hasLayers() ? "" : " --full"),
              _ -> isCopy(vm + "-clone"));
      case DELETE -> delete();
      case REVERT -> back("vm revert %s@first --yes".formatted(vm));
      case RESTORE_BESIDE ->
          attempt(
              "vm restore %s --pool %s --as %s-beside --libvirt '%s'"
                  .formatted(source(), spare(), vm, bed.uri()),
              _ -> isCopy(vm + "-beside"));
      case RESTORE_IN_PLACE -> back("vm restore %s --replace --yes".formatted(source()));
      case END ->
          attempt("vm protect %s --off --yes".formatted(vm), _ -> !isScheduled() && has("first"));
    };
  }

  private Outcome protect() throws IOException, InterruptedException {
    bed.writeMarker(1);
    String command =
        switch (scenario.setUp()) {
          case ADOPTED -> "'%s' --pool p".formatted(bed.domainAddress());
          case IN_PLACE -> "'%s' --pool p --leave-disks".formatted(bed.domainAddress());
          case DIRECT -> "'%s' --direct".formatted(bed.domainAddress());
          case SERVED, EXTERNAL, TWO_HOSTS -> vm;
        };
    String to = bed.destination == null ? "" : " --to " + bed.destination;
    return attempt(
        "vm protect %s --keep 7d%s --yes".formatted(command, to),
        _ -> isScheduled() && (bed.destination == null || isAtDestination()));
  }

  private boolean hasLayers() {
    return scenario.setUp() != SetUp.EXTERNAL && scenario.setUp() != SetUp.TWO_HOSTS;
  }

  private boolean isScheduled() {
    return bed.prepare("schedule list -H").contains(vm);
  }

  private boolean isAtDestination() {
    return bed.run("vm show %s --timeline".formatted(vm))
        .out()
        .contains(bed.destination.replace("repo::", ""));
  }

  private Outcome snapshot() throws IOException, InterruptedException {
    return attempt("vm snapshot %s@first".formatted(vm), _ -> has("first"));
  }

  private boolean has(String snapshot) {
    if (scenario.setUp() == SetUp.DIRECT) {
      return bed.prepare("backup list store -H").matches("(?s).*@%s\\b.*".formatted(snapshot));
    }
    return bed.prepare("snapshot list -H " + bed.disk()).contains("\t" + snapshot + "\t");
  }

  private Outcome delete() throws IOException, InterruptedException {
    bed.enter(vm, State.OFF);
    bed.prepare("vm snapshot %s@second".formatted(vm));
    return attempt(
        "vm delete %s@second --yes".formatted(vm), _ -> !has("second") && bed.hasMarker(vm, 1));
  }

  /// A job that returns the VM to `@first`.
  private Outcome back(String command) throws IOException, InterruptedException {
    bed.writeMarker(2);
    Outcome outcome = attempt(command, _ -> bed.hasMarker(vm, 1));
    bed.writeMarker(1);
    return outcome;
  }

  private String source() throws IOException {
    if (!sent) {
      bed.send();
      sent = true;
    }
    return "%s/%s@first".formatted(bed.destination, vm);
  }

  /// A pool that takes storage snapshots in every set-up.
  private String spare() {
    bed.prepare("pool create spare " + bed.host.folder.resolve("spare"));
    return "spare";
  }

  private boolean isCopy(String domain) throws IOException {
    if (!bed.host.virsh("list", "--all", "--name").contains(domain)) {
      return false;
    }
    bed.giveLayers();
    boolean right = bed.hasMarker(domain, 1);
    bed.enter(domain, State.OFF);
    return right;
  }

  private Outcome attempt(String command, Goal goal) throws IOException, InterruptedException {
    bed.enter(vm, scenario.state());
    StringBuilder transcript = new StringBuilder();
    List<String> steps = new ArrayList<>();
    String before = bed.fingerprint();
    String line = "varve " + command;
    PackagedProgram.Ran ran = type(line, transcript);
    if (ran.code() != 0) {
      assertThat(ran.err()).as("%s", transcript).contains("cure: ").doesNotContain("\tat ");
      assertThat(bed.fingerprint()).as("after the refusal %s", transcript).isEqualTo(before);
    }
    while (ran.code() != 0) {
      String cure = ran.err().substring(ran.err().indexOf("cure: ") + "cure".length());
      if (!SHUT_DOWN.matcher(cure).find() && namesOtherSetUp(cure)) {
        return new Outcome(Result.UNSUPPORTED, transcript.toString());
      }
      String step = steps.size() == MOST_STEPS ? null : advice(cure);
      if (step == null) {
        return new Outcome(Result.DEAD_END, transcript.toString());
      }
      steps.add(step);
      if (step.startsWith("--")) {
        line += " " + step;
      } else if (isSameJob(step, line)) {
        line = step + (line.contains(" --yes") && !step.contains(" --yes") ? " --yes" : "");
      } else if (type(step, transcript).code() != 0) {
        return new Outcome(Result.DEAD_END, transcript.toString());
      }
      ran = type(line, transcript);
    }
    Result reached = steps.isEmpty() ? Result.WORKS : Result.AFTER_ADVICE;
    return new Outcome(goal.isReached(ran) ? reached : Result.FALSE_SUCCESS, transcript.toString());
  }

  private boolean namesOtherSetUp(String cure) {
    return switch (scenario.setUp()) {
      case ADOPTED, IN_PLACE, SERVED -> false;
      case DIRECT -> cure.contains("vm adopt");
      case EXTERNAL -> cure.contains("virtual storage") || cure.contains("--leave-disks");
      case TWO_HOSTS -> cure.contains("witness");
    };
  }

  private static boolean isSameJob(String step, String line) {
    return List.of(step.split(" ")).subList(0, 3).equals(List.of(line.split(" ")).subList(0, 3));
  }

  /// The first thing that a cure advises: a command, an option, or a shutdown. Null if it has none.
  private String advice(String cure) {
    String first = null;
    int at = Integer.MAX_VALUE;
    for (Pattern pattern : List.of(COMMAND, OPTION, SHUT_DOWN)) {
      Matcher found = pattern.matcher(cure);
      if (found.find() && found.start() < at) {
        at = found.start();
        // The VM has no operating system that could shut it down.
        first =
            pattern == SHUT_DOWN ? "virsh destroy " + vm : found.group(pattern == OPTION ? 1 : 0);
      }
    }
    return first;
  }

  private PackagedProgram.Ran type(String line, StringBuilder transcript)
      throws IOException, InterruptedException {
    PackagedProgram.Ran ran = bed.type(line);
    transcript.append("%n$ %s%n%s%s".formatted(line, ran.out(), ran.err()));
    return ran;
  }
}
