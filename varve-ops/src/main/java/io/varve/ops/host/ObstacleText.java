// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.Problem;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.ProblemCode;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.Restores;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;

/// Explains a [VmComparison.Obstacle], and names the way past it.
final class ObstacleText {
  private ObstacleText() {}

  static Problem problem(VmComparison.Obstacle obstacle, VmPlan plan, RestoreHost request) {
    LocalVms.Observation seen = plan.seen();
    String vm = ShellWord.of(plan.name());
    String except = "To leave it as it is, add --except " + ShellWord.of(plan.vm().name());
    String replace = "Repeat the command with --replace, which saves its present state first. ";
    String lost =
        VmComparison.lost(seen).stream()
            .map(LocalVms.Disk::location)
            .collect(Collectors.joining(", "));
    return switch (obstacle) {
      case SHARED_POOL ->
          refusal(
              ProblemCode.VM_EXISTS,
              "its disks are in a shared pool, and another host may be running it",
              "Restore it on that host. " + except);
      case POOL_UNAVAILABLE ->
          refusal(
              ProblemCode.POOL_GONE,
              "these of its pools are not available: " + String.join(", ", seen.lostPools()),
              "Mount the drive, and if the pool is unknown, run: varve pool rescan DIR. If it is lost, repeat the command with --replace, which restores its disks into pool %s."
                  .formatted(request.pool()));
      case POOL_UNKNOWN -> unknownPools(plan);
      case BEHIND ->
          refusal(
              ProblemCode.VM_EXISTS,
              "it exists here, but another host has stored a newer state: " + state(plan),
              plan.isConnected()
                  ? "%s. To give it that state, shut it down, run this, and repeat the command: %s"
                      .formatted(except, plan.overwriteCommand())
                  // A restore over a single VM needs its registration.
                  : except
                      + ". To give it that state, shut it down, and repeat the command with"
                      + " --before 0s --replace. That restores every VM that differs from the"
                      + " source, so add --except for those that must keep their data.");
      case RUNNING ->
          lost.isEmpty()
              ? refusal(
                  ProblemCode.VM_RUNS,
                  "it is running, and is not in the state of " + state(plan),
                  "Shut it down with 'varve vm stop %s', and repeat the command%s. %s"
                      .formatted(vm, withReplace(request), except))
              : refusal(
                  ProblemCode.VM_RUNS,
                  "it is running, and has lost " + lost,
                  "Copy what the guest can still read. Then shut it down with 'varve vm stop %s', and repeat the command."
                      .formatted(vm));
      case DIFFERENT ->
          refusal(
              ProblemCode.VM_EXISTS,
              "it exists here, and is not in the state of " + state(plan),
              (plan.subject().listed() || plan.hasDomain() ? replace : revert(plan)) + except);
      case UNREADABLE ->
          refusal(ProblemCode.VM_EXISTS, "it has damaged or no data in " + lost, replace + except);
      case PARTLY_LOST ->
          refusal(
              ProblemCode.VM_EXISTS,
              "it has lost %s and has no domain, so its other disks would be restored too"
                  .formatted(lost),
              replace + except);
      case NOT_IN_SOURCE ->
          refusal(
              ProblemCode.DISK_NOT_FOUND,
              "it has lost %s, and %s lacks at least one of them".formatted(lost, state(plan)),
              "Restore the disks that it has, and detach the others: " + plan.overwriteCommand());
      case UNREGISTERED ->
          refusal(
              ProblemCode.VM_REFUSED,
              "libvirt has its domain, which is not registered and has lost its disks",
              "To give that domain the restored disks, repeat the command with --replace. "
                  + except);
      case UNCONFIRMED -> unconfirmed(plan, request);
      case MISDIRECTED ->
          refusal(
              ProblemCode.VM_REFUSED,
              "its domain names other files than its disks",
              "Correct that, and repeat the command: varve vm define " + vm);
    };
  }

  private static Problem unknownPools(VmPlan plan) {
    List<String> pools =
        plan.seen().unknownPools().stream().map(root -> printable(root.toString())).toList();
    return refusal(
        ProblemCode.FILE_EXISTS,
        "it had disks in a pool that this host has not added, and they may be newer than the"
            + " source: "
            + String.join(", ", pools),
        "To restore it from the source instead, rename that directory. To use those disks, run this"
            + " and repeat the command: "
            + pools.stream()
                .map(root -> "varve pool rescan " + ShellWord.of(root))
                .collect(Collectors.joining(" && ")));
  }

  private static String withReplace(RestoreHost request) {
    return VmComparison.mayOverwrite(request) ? "" : " with --replace";
  }

  private static String revert(VmPlan plan) {
    Restores.Point point = Objects.requireNonNull(plan.subject().point());
    return point.disks().stream()
        .map(disk ->
            "varve snapshot revert %s --keep-as before-restore"
                .formatted(
                    ShellWord.of(
                        plan.subject().pool() + "/" + disk.name() + "@" + point.snapshot())))
        .collect(Collectors.joining(" && ", "Run: ", ". "));
  }

  private static Problem unconfirmed(VmPlan plan, RestoreHost request) {
    List<String> files = unconfirmedFiles(plan, request);
    return refusal(
        ProblemCode.FILE_EXISTS,
        "its images exist, and only the source says that they are this VM's: "
            + String.join(", ", files),
        "If they are, repeat the command with %s. If they are not, move them away, or restore the VM on its own: %s"
            .formatted(
                files.stream()
                    .map(file -> "--attach " + ShellWord.of(file))
                    .collect(Collectors.joining(" ")),
                VmPlan.command(plan.request().toBuilder().replace(plan.isConnected()).build())));
  }

  /// The files to ask the user about. A header may name any text as its backing file.
  static List<String> unconfirmedFiles(VmPlan plan, RestoreHost request) {
    return plan.comparison().obstacle() != VmComparison.Obstacle.UNCONFIRMED
        ? List.of()
        : VmComparison.unconfirmed(request, plan.seen()).stream()
            .map(ObstacleText::printable)
            .toList();
  }

  private static String printable(String path) {
    return path.replaceAll("[\\p{Cc}\\p{Cf}]", "?");
  }

  /// Names the selected state.
  static String state(VmPlan plan) {
    Restores.Point point = plan.subject().point();
    return point == null
        ? "the source"
        : "@%s (%s)".formatted(point.snapshot(), point.taken().truncatedTo(ChronoUnit.SECONDS));
  }

  private static Problem refusal(ProblemCode code, String detail, String cure) {
    return Problem.of(409, Enums.word(code), detail, cure);
  }
}
