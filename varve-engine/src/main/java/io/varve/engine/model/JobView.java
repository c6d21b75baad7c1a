// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Deferred work that an operation has queued, such as merging the layer of a deleted snapshot.
///
/// @param id of the job; commands accept any unique prefix
/// @param pool name of the pool that it works in
/// @param kind what it does, such as `merge`
/// @param subject the user-visible name of its target
/// @param doneBytes the exact part of `totalBytes` that has been moved
/// @param freedBytes the space that the file system got back, known when the job is done. It
///   excludes `held`, and can then be negative
/// @param bytesPerSecond the rate limit; 0 for none
/// @param window in which it may run, or null for always
/// @param reason why it waits or failed, else null
/// @param started when it was first run, or null
/// @param ended or null
/// @param held the files that it has deleted and that are still open. Null if unknown:
///   [io.varve.engine.Jobs#list] does not measure or subtract them
public record JobView(
    UUID id,
    String pool,
    String kind,
    String subject,
    JobState state,
    long totalBytes,
    long doneBytes,
    long freedBytes,
    long bytesPerSecond,
    @Nullable JobWindow window,
    @Nullable String reason,
    Instant created,
    @Nullable Instant started,
    @Nullable Instant ended,
    @Nullable HeldOpen held) {

  /// The decrease in the size of the pool's files: freed and held space together.
  public long deletedBytes() {
    return freedBytes + (held == null ? 0 : held.bytes());
  }

  /// This job with a new measurement of its held space.
  public JobView withHeld(HeldOpen now) {
    return new JobView(
        id,
        pool,
        kind,
        subject,
        state,
        totalBytes,
        doneBytes,
        deletedBytes() - now.bytes(),
        bytesPerSecond,
        window,
        reason,
        created,
        started,
        ended,
        now);
  }

  /// The ID prefix shown in listings.
  public String shortId() {
    return id.toString().substring(0, 8);
  }
}
