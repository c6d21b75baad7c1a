// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.Problem;
import io.varve.api.recovery.RestoreVm;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.Restores;
import io.varve.image.words.ShellWord;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What a host restore does with one VM of its source.
///
/// @param subject the VM on this host
/// @param data see [VmComparison.Wanted#data]
/// @param request the restore of its data, if it needs one. It does not start the VM
/// @param keep see [Restores.Spec#keep]
/// @param refusal why the VM cannot be brought into the selected state; null unless that is known
/// @param own this host has written its settings to the source and still has them, so there are
///   none to restore
/// @param unfinished an earlier run has begun to restore it
record VmPlan(
    HostSource.Vm vm,
    LocalVms.Subject subject,
    LocalVms.Observation seen,
    VmComparison.Data data,
    VmComparison comparison,
    RestoreVm request,
    List<Path> keep,
    @Nullable Problem refusal,
    boolean own,
    boolean unfinished) {
  /// Its name on this host.
  String name() {
    return subject.name();
  }

  VmPlan refused(Problem problem) {
    return new VmPlan(vm, subject, seen, data, comparison, request, keep, problem, own, unfinished);
  }

  boolean hasSteps() {
    return refusal == null && !comparison.steps().isEmpty();
  }

  /// True if data is copied from the source.
  boolean needsRestore() {
    return refusal == null && comparison.restore().isPresent();
  }

  /// True if its only step copies it into new disks.
  boolean isNew() {
    return needsRestore() && !request.toOriginal() && !request.replace();
  }

  boolean isConnected() {
    return seen.registration() == LocalVms.Registration.CONNECTED;
  }

  /// False for disks without a libvirt domain.
  boolean hasDomain() {
    Restores.Point point = subject.point();
    return point == null || point.domain();
  }

  /// The command line of a request, without the options that all VMs share.
  static String command(RestoreVm request) {
    return "varve vm restore "
        + ShellWord.of(
            request.source() + (request.snapshot() == null ? "" : "@" + request.snapshot()))
        + (request.toOriginal() ? " --to-original" : "")
        + (request.replace() ? " --replace" : "")
        + (request.libvirt() == null ? "" : " --libvirt " + ShellWord.of(request.libvirt()))
        + (request.pool() == null ? "" : " --pool " + request.pool());
  }

  /// The command that puts the existing VM into the selected state, whatever it has now.
  String overwriteCommand() {
    return command(request.toBuilder().toOriginal(seen.inPlace()).replace(!seen.inPlace()).build());
  }
}
