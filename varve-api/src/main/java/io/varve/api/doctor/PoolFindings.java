// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import java.util.List;

@Doc("The problems of one pool.")
public record PoolFindings(
    @Doc("The pool.") String pool,
    @Doc("Number of files checked.") int layers,
    @Doc("Number of remaining problems that `fix` can repair.") long mendable,
    @Doc("Number of remaining problems that need manual action.") long forPeople,
    @Doc("The problems, including the repaired ones.") List<Finding> ailments) {}
