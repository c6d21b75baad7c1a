// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import java.util.List;

@Doc("The losses that were accepted.")
public record AcceptedLoss(
    @Doc("The destination.") String to,
    @Doc("A description of each loss; empty if none was recorded.") List<String> accepted) {}
