// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import java.util.List;

@Doc(
    "The snapshots that would exist now if a schedule had always run on a disk that"
        + " keeps changing.")
public record RetentionPreview(
    @Doc("The retention, normalized.") String keep,
    @Doc("The interval.") String every,
    @Doc("The server's time zone, in which days and weeks begin.") String zone,
    @Doc("The snapshots that are kept, newest first.") List<KeptSnapshot> snapshots) {}
