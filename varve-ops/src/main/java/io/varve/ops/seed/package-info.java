// SPDX-License-Identifier: Apache-2.0
/// Gives the guests of clones their own identity, with NoCloud seeds and virt-sysprep.
package io.varve.ops.seed;
