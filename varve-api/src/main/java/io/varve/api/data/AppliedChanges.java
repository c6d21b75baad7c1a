// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;

@Doc("The result of applying a stream.")
public record AppliedChanges(
    @Doc("The resulting snapshot, as POOL/DISK@NAME.") String snapshot,
    @Doc("True if it existed, and nothing was written.") boolean already,
    @Doc("True if the disk was moved to it.") boolean moved,
    @Doc("True if its checksum was compared with the sender's.") boolean verified,
    @Doc("The number of ranges in the stream.") long records,
    @Doc("The data in the stream.") long dataBytes,
    @Doc("The zeros in the stream.") long zeroBytes,
    @Doc("The merge jobs that it queued.") List<UUID> jobs) {}
