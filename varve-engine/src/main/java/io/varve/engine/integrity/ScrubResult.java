// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.util.List;

/// The outcome of a pass over a pool. It counts layers and files of VM states.
///
/// @param verified compared with their checksums, whether they matched or not
/// @param added got their first checksums, so nothing is known about earlier changes
/// @param postponed files that another operation, or damage elsewhere, kept from being read
/// @param failed files that could not be checked for another reason
/// @param damage all that is recorded for the selection, including earlier findings
public record ScrubResult(
    int verified,
    int added,
    long readBytes,
    List<String> postponed,
    List<String> failed,
    List<Damage> damage) {}
