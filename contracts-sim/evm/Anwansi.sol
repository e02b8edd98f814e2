// SPDX-License-Identifier: Apache-2.0
// Checks results that the validators of an Anwansi network have signed. This code has not been audited.
pragma solidity ^0.8.28;

/// What a validator signs after it has verified the receipt of a query, or the proof of a table's row.
struct Result {
    bytes32 question; // the query, its dialect and versions, and the types of its columns
    bytes32 params; // the values of its parameters; zero if it has none
    bytes32 data; // its input, or the address of the table
    bytes32 rows; // the Merkle root of the rows
    uint64 count; // the number of rows
    uint64 time; // in seconds: when the first job ended, or when the row was current
    bytes32 source; // the id of the last job, or of the block
}

/// Follows the validators of one network. It has no owner and holds no funds.
contract Anwansi {
    error WrongQuestion();
    error WrongParams();
    error WrongData();
    error Stale();
    error NoQuorum();
    error WrongSigners();
    error SignersExpired();
    error DevelopmentNetwork();

    event SignersChanged(uint64 indexed epoch, address[] signers);

    bytes32 private constant DOMAIN = keccak256("EIP712Domain(string name,string version,bytes32 salt)");
    bytes32 private constant RESULT = keccak256(
        "Result(bytes32 question,bytes32 params,bytes32 data,bytes32 rows,uint64 count,uint64 time,bytes32 source)"
    );
    bytes32 private constant SIGNERS = keccak256("Signers(uint64 epoch,uint64 time,address[] signers)");
    /// Seat 0 of every development network, whose keys are public.
    address private constant DEV_SIGNER = 0x816E1cBBe2aB8d42a221345632615f9DD1E69eA5;
    uint256 private constant LOCAL_CHAIN = 31337;

    bytes32 private immutable domain;
    bytes32 public immutable network;
    /// The seconds after which a list expires. An expired contract can never be updated, because former
    /// validators may have sold their keys by then.
    uint64 public immutable lifetime;
    bytes32 public signersHash;
    uint64 public epoch;
    uint64 public expires;
    uint64 public seats;

    /// `anwansi attest --signers` prints the arguments.
    constructor(bytes32 network_, uint64 epoch_, uint64 time, address[] memory signers, uint64 lifetime_) {
        require(block.chainid == LOCAL_CHAIN || signers[0] != DEV_SIGNER, DevelopmentNetwork());
        domain = keccak256(abi.encode(DOMAIN, keccak256("Anwansi"), keccak256("1"), network_));
        network = network_;
        lifetime = lifetime_;
        adopt(epoch_, time, signers);
    }

    /// Reverts unless a quorum has signed `result`, and it has the ids that the caller expects. Never take
    /// those from `result` itself. The same result verifies any number of times, so record its use.
    function verify(
        Result calldata result,
        bytes calldata signatures,
        bytes32 question,
        bytes32 params,
        bytes32 data,
        uint64 notBefore
    ) external view {
        require(result.question == question, WrongQuestion());
        require(result.params == params, WrongParams());
        require(result.data == data, WrongData());
        require(result.time >= notBefore, Stale());
        checkQuorum(keccak256(abi.encode(RESULT, result)), signatures);
    }

    /// Anyone may move the contract to a later list that a quorum of its current list has signed.
    function update(uint64 epoch_, uint64 time, address[] calldata signers, bytes calldata signatures) external {
        require(epoch_ > epoch, Stale());
        checkQuorum(keccak256(abi.encode(SIGNERS, epoch_, time, keccak256(abi.encodePacked(signers)))), signatures);
        adopt(epoch_, time, signers);
    }

    function adopt(uint64 epoch_, uint64 time, address[] memory signers) private {
        require(block.timestamp <= time + lifetime, SignersExpired());
        signersHash = keccak256(abi.encodePacked(signers));
        (epoch, expires, seats) = (epoch_, time + lifetime, uint64(signers.length));
        emit SignersChanged(epoch_, signers);
    }

    /// `packed` has one entry for each seat: its signature as v, r and s, or a zero byte and its address.
    /// The addresses must hash to the stored list, so no seat counts twice.
    function checkQuorum(bytes32 message, bytes calldata packed) private view {
        require(block.timestamp <= expires, SignersExpired());
        bytes32 digest = keccak256(abi.encodePacked("\x19\x01", domain, message));
        address[] memory list = new address[](seats);
        uint256 signed;
        uint256 offset;
        unchecked {
            for (uint256 seat; seat < list.length; seat++) {
                require(offset < packed.length, WrongSigners());
                uint8 v = uint8(packed[offset]);
                if (v == 0) {
                    list[seat] = address(bytes20(packed[offset + 1:offset + 21]));
                    offset += 21;
                } else {
                    (bytes32 r, bytes32 s) = abi.decode(packed[offset + 1:offset + 65], (bytes32, bytes32));
                    address signer = ecrecover(digest, v, r, s);
                    // An invalid signature gives zero, which also stands for a seat without an address.
                    require(signer != address(0), WrongSigners());
                    list[seat] = signer;
                    offset += 65;
                    signed++;
                }
            }
        }
        require(offset == packed.length && keccak256(abi.encodePacked(list)) == signersHash, WrongSigners());
        require(3 * signed > 2 * list.length, NoQuorum());
    }
}

library Params {
    /// Start with zero, and add each parameter of the query in the order of their names.
    function add(bytes32 sum, string memory name, string memory value) internal pure returns (bytes32) {
        return sha256(abi.encodePacked(sum, sha256(bytes(name)), value));
    }
}

library Rows {
    error WrongRow();

    /// Reverts unless `row`, which is `abi.encode` of its cells, is at `index` of a result (RFC 9162).
    /// Take both `root` and `count` from a verified result, or one row could pass under two indexes.
    function check(bytes32 root, uint256 count, uint256 index, bytes memory row, bytes32[] calldata proof)
        internal
        view
    {
        require(index < count, WrongRow());
        bytes32 node = sha256(abi.encodePacked(bytes1(0x00), row));
        uint256 used;
        for (uint256 last = count - 1; last > 0; (last, index) = (last >> 1, index >> 1)) {
            // The last node of a level may have no sibling.
            if (index & 1 == 0 && index == last) continue;
            require(used < proof.length, WrongRow());
            bytes32 sibling = proof[used];
            node = index & 1 == 1 ? parent(sibling, node) : parent(node, sibling);
            unchecked { used++; }
        }
        require(used == proof.length && node == root, WrongRow());
    }

    /// The SHA-256 of the byte 1 and both children. Solidity's `sha256` would copy them twice.
    function parent(bytes32 left, bytes32 right) private view returns (bytes32 node) {
        assembly ("memory-safe") {
            let input := mload(0x40)
            mstore8(input, 1)
            mstore(add(input, 1), left)
            mstore(add(input, 33), right)
            if iszero(staticcall(gas(), 2, input, 65, 0, 32)) { revert(0, 0) }
            node := mload(0)
        }
    }
}
