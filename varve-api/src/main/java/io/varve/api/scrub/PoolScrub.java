// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import java.util.List;

@Doc("The outcome of a scrub in one pool. Files are frozen layers and the files of VM states.")
public record PoolScrub(
    String pool,
    @Doc("Files that were compared with their checksums.") int verified,
    @Doc("Files that got their first checksums; earlier changes cannot be detected.") int added,
    long readBytes,
    @Doc("Files that were not checked or not repaired, each with the reason.")
        List<String> problems,
    @Doc("The damage that was repaired.") List<DamagedFile> repaired,
    @Doc("The damage that remains.") List<DamagedFile> damage) {}
