// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.check;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// The outcome of a check. The counts have the meaning that `qemu-img check` gives them.
///
/// @param corruptions found and not repaired
/// @param leaks clusters whose refcount exceeds their references
/// @param corruptionsFixed by the repair that this report ends; 0 after a check
/// @param leaksFixed likewise
/// @param checkErrors parts that could not be checked
/// @param totalClusters guest clusters of the disk
/// @param allocatedClusters guest clusters of the disk that have data or are preallocated
/// @param compressedClusters of these, compressed
/// @param fragmentedClusters of these, those that are not contiguous with the previous one
/// @param imageEndOffset the end of the last cluster in use
/// @param findings at most [Tally#MAX_FINDINGS]; the counts include all
/// @param failure the `strerror` text of the error that aborted the check, or null
public record CheckReport(
    long corruptions,
    long leaks,
    long corruptionsFixed,
    long leaksFixed,
    long checkErrors,
    long totalClusters,
    long allocatedClusters,
    long compressedClusters,
    long fragmentedClusters,
    long imageEndOffset,
    List<Finding> findings,
    @Nullable String failure) {

  public CheckReport {
    findings = List.copyOf(findings);
  }

  /// A report for a format that counts only corruptions.
  public static CheckReport corrupt(long corruptions) {
    return new CheckReport(corruptions, 0, 0, 0, 0, 0, 0, 0, 0, 0, List.of(), null);
  }

  /// The overall result, worst first.
  public enum Verdict {
    /// Something could not be checked.
    FAILED(1),
    CORRUPT(2),
    LEAKS(3),
    CLEAN(0);

    private final int exitCode;

    Verdict(int exitCode) {
      this.exitCode = exitCode;
    }

    /// The exit code of `qemu-img check`.
    public int exitCode() {
      return exitCode;
    }
  }

  public Verdict verdict() {
    if (checkErrors > 0 || failure != null) {
      return Verdict.FAILED;
    }
    if (corruptions > 0) {
      return Verdict.CORRUPT;
    }
    return leaks > 0 ? Verdict.LEAKS : Verdict.CLEAN;
  }

  /// True if no data is lost or at risk. There may be leaks.
  public boolean sound() {
    return corruptions == 0 && checkErrors == 0 && failure == null;
  }

  /// Adds the repair counts of an earlier pass to this report.
  CheckReport after(CheckReport repair) {
    return new CheckReport(
        corruptions,
        leaks,
        repair.corruptionsFixed,
        repair.leaksFixed,
        checkErrors,
        totalClusters,
        allocatedClusters,
        compressedClusters,
        fragmentedClusters,
        imageEndOffset,
        findings,
        failure);
  }
}
