// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import java.util.List;

@Doc("The result of checking one file.")
public record LayerCheck(
    @Doc("Its path on the server.") String file,
    @Doc("Its result.") CheckVerdict verdict,
    @Doc("Number of corruptions.") long corruptions,
    @Doc("Number of leaked clusters.") long leaks,
    @Doc("Number of structures that could not be checked.") long checkErrors,
    @Doc("Guest clusters that are allocated.") long allocatedClusters,
    @Doc("Guest clusters in all.") long totalClusters,
    @Doc("Offset of the end of the last cluster in use.") long imageEndBytes,
    @Doc("The first findings.") List<String> findings) {}
