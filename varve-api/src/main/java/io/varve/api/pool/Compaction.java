// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import io.varve.api.job.Job;
import java.util.List;

@Doc("The plan of a compaction.")
public record Compaction(
    @Doc("The pool.") String pool,
    @Doc("Data that all steps copy.") long movedBytes,
    @Doc("Space that all steps free.") long freedBytes,
    @Doc("One step per job.") List<CompactionStep> steps,
    @Doc("Disks that stay deeper than the pool's limit.") List<DeepDisk> deep,
    @Doc("The jobs that were run; empty for a dry run and in the background.") List<Job> jobsRun) {}
