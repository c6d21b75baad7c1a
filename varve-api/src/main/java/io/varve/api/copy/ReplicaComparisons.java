// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import java.util.List;

@Doc("The outcome of comparing disks with their replicas.")
public record ReplicaComparisons(
    List<ReplicaComparison> comparisons, @Doc("All were compared, and are equal.") boolean ok) {}
