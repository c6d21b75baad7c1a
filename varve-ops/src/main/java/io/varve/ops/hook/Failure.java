// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.ops.repository.RepositoryAccess;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Something that an administrator should be told about.
///
/// @param subject a pool, a disk's address, `VM NAME` or `host NAME`
/// @param cure empty if none is known
/// @param code null for an event that is no finding
/// @param affects see [AttentionItem#affects]
public record Failure(
    String subject, String message, String cure, @Nullable FindingCode code, List<String> affects) {
  public Failure(String subject, String message, String cure) {
    this(subject, message, cure, null, List.of());
  }

  public static Failure of(AttentionItem item) {
    String subject =
        switch (item.subjectKind()) {
          case VM -> "VM " + item.subject();
          case HOST -> "host " + item.subject();
          case JOB -> "job " + item.subject();
          case REPOSITORY -> RepositoryAccess.PREFIX + item.subject();
          default -> item.subject();
        };
    return new Failure(
        subject, item.message(), item.fix().description(), item.code(), item.affects());
  }
}
