// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.UUID;
import java.util.function.Predicate;

/// Names the snapshots that Varve takes automatically: for a clone, to read a running disk, or for
/// a job. A name is no evidence of who took a snapshot; its remark records that.
public final class AutomaticNames {
  private static final String PREFIX = "clone-";

  private static final String READ = "now";
  private static final DateTimeFormatter STAMP =
      DateTimeFormatter.ofPattern("yyyyMMdd-HHmmss").withZone(ZoneOffset.UTC);
  private static final int MAX_NAME_LENGTH = 63;

  private AutomaticNames() {}

  /// A name for the snapshot that backs a clone.
  public static String forClone(String clone, Instant now, Predicate<String> taken) {
    return free(PREFIX + clone, now, taken);
  }

  /// A name for a temporary snapshot that is deleted after it has been read.
  public static String forReading(Instant now, Predicate<String> taken) {
    return free(READ, now, taken);
  }

  /// A name for a snapshot that a job takes, and deletes at once.
  public static String forJob(UUID job, Instant now, Predicate<String> taken) {
    return free(stem(job), now, taken);
  }

  /// True if [#forJob] could have returned the name for this job.
  public static boolean isForJob(String name, UUID job) {
    return name.startsWith(stem(job) + "-");
  }

  private static String stem(UUID job) {
    return READ + "-job-" + job.toString().substring(0, 8);
  }

  private static String free(String stem, Instant now, Predicate<String> taken) {
    String stamp = "-" + STAMP.format(now);
    String cut = stem.substring(0, Math.min(stem.length(), MAX_NAME_LENGTH - stamp.length() - 4));
    return free(cut + stamp, taken);
  }

  /// Returns the name, with a numeric suffix if that is needed to make it unique.
  public static String free(String wanted, Predicate<String> taken) {
    String name = wanted;
    for (int i = 2; taken.test(name); i++) {
      name = wanted + "-" + i;
    }
    return name;
  }
}
