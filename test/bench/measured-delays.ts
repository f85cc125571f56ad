/**
 * Measured round trips between 16 regions of a cloud, for benchmarks of placement. The numbers are from "Azure network
 * round-trip latency statistics" by Microsoft (median of 30 days until July 2, 2026;
 * https://learn.microsoft.com/azure/networking/azure-network-latency), licensed under CC BY 4.0
 * (https://creativecommons.org/licenses/by/4.0/). Other regions and the opposite directions are left out.
 */

/** Each region with its round trips to the regions above it, ms. */
export const cloudRegions: readonly (readonly [name: string, roundTripsMs: readonly number[]])[] = [
  ['australia-east', []],
  ['brazil-south', [297]],
  ['canada-central', [199, 132]],
  ['central-india', [151, 306, 202]],
  ['central-us', [178, 149, 29, 226]],
  ['east-us', [199, 121, 23, 205, 33]],
  ['france-central', [255, 190, 89, 135, 118, 89]],
  ['germany-west-central', [265, 197, 99, 141, 122, 95, 12]],
  ['japan-east', [103, 264, 156, 124, 136, 171, 228, 235]],
  ['korea-central', [127, 285, 180, 120, 159, 193, 239, 243, 31]],
  ['north-europe', [263, 175, 78, 148, 104, 74, 21, 28, 229, 238]],
  ['poland-central', [276, 203, 108, 147, 130, 101, 31, 23, 248, 255, 35]],
  ['south-africa-north', [269, 321, 230, 135, 243, 220, 159, 165, 248, 241, 172, 184]],
  ['southeast-asia', [96, 338, 226, 60, 199, 237, 164, 169, 74, 68, 176, 185, 181]],
  ['sweden-central', [279, 200, 106, 159, 128, 98, 38, 28, 251, 259, 32, 24, 188, 189]],
  ['west-us', [145, 174, 66, 227, 49, 74, 150, 157, 110, 138, 138, 169, 277, 174, 164]]
]
