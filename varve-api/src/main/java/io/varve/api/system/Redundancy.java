// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.util.List;

@Doc("Whether a VM's copies would survive the loss of the file system that has its disks.")
public record Redundancy(
    @Doc(
            "Each disk has a mirror or a destination on other storage. A drive that is absent"
                + " counts as other storage.")
        boolean otherStorage,
    @Doc("The destinations that are on the same file system as one of its disks.")
        List<String> sameStorage) {}
