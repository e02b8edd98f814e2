/**
 * The example programs of every release, by content id. A new build adds a row; rows are never removed.
 */
export const bundledPrograms: ReadonlyMap<string, string> = new Map([
  ['bafkreiepyrorycqvpuhwzfxakwvjg56ajmo53kcpcofb7qst4ubtrizasi', 'matmul 1.0.0'],
  ['bafkreicwfpcdwvcb7euud7rrsues4fojrhpsy3wtrcom3mv3roewxkhj5q', 'matmul 2.0.0'],
  ['bafkreihglcgs4cq5ac66jafuegpssoz4cwg2lrzkt6xxvdx3zzvrsyjxma', 'matmul-masked 1.0.0'],
  ['bafkreidrgohdizjeniog6rvshprxgurthecdcdnzwsnwy4dajikx2aismq', 'mean 1.0.1'],
  ['bafkreihy5portbrk7334vgecdvz3riou6e6lhagkng4zaznhk7mrjw2n6e', 'mean 2.0.0'],
  ['bafkreifqtvo6ghhyvw3jfdrtdfpj23siileiada3tgjuiyggpg25woqgf4', 'mean 3.0.0'],
  ['bafkreie5etsgy5yx32qifqscyt72u2ijdku6jo6plfwjzxstzj7xeberm4', 'mean-c 1.0.1'],
  ['bafkreihu3gnz42oavv4c6fdgds2ymvylo7g5iqoxjgxegdzm6cgl2zt7xu', 'mean-c 2.0.0'],
  ['bafkreiabgupbcuex5zkzbaxzp7zaz7qbu35cvkvlovflvvjuvsyad4t2du', 'mean-c 3.0.0'],
  ['bafkreibvtqfxezhe5di2bxvh65vj3vo756pt57lpwkumlayt4uncnogh7y', 'montecarlo 1.0.0'],
  ['bafkreig7y7ie3tb2bswb2qsor454l3e7inhnqqsonal2ncaywmi3ubt5bm', 'nqueens 1.0.0'],
  ['bafkreiborjmayznuv7pniftxpxz7dawjiu7hd2uklszzcwexjxupzkdpcy', 'nqueens-as 1.0.0'],
  ['bafkreifur7nboz445fsjwraz5ok77iik74fmsnubv2eztavfl5rpto4isi', 'primes 1.0.0'],
  ['bafkreiczfiaxenh4kwlqkaoyi45zzxsebffz54uacroo3ed5jbvwhc37xa', 'topwords 1.0.0'],
  ['bafkreienevtv3y6ey3pulw3kirbcrjlr4s3ipgqlu4qz57f3beq4d5igly', 'topwords 2.0.0'],
  ['bafkreiean7w7kwglm6psplm62ddr5dyufpdhwzzga75zx64kgerrh4dzrm', 'wordcount 1.0.0'],
  ['bafkreie6jnndru32emhuvq5ykbgj4l263zkhnwjt5j3xpwxueqd5grk46e', 'wordcount 2.0.0'],
]);
