// SPDX-License-Identifier: Apache-2.0
// An example of a consumer. This code has not been audited.
pragma solidity ^0.8.28;

import {Anwansi, Params, Result, Rows} from "./Anwansi.sol";

/// Pays the rows of one fixed query, which has the parameter $month and the types address,uint128:18.
/// The funder names the data of each month. Anyone can deliver the result, and claim a row for its wallet.
contract Payouts {
    error NotFunder();
    error AlreadyOpen();
    error NotOpen();
    error AlreadyPaid();
    error NoFunds();
    error TooEarly();
    error NotSent();

    struct Round {
        bytes32 data;
        bytes32 rows;
        uint64 count;
        uint64 opened;
        uint128 funds;
        /// One bit for each row.
        mapping(uint256 => uint256) paid;
    }

    Anwansi public immutable anwansi;
    bytes32 public immutable question;
    address public immutable funder = msg.sender;
    mapping(string month => Round) public rounds;

    constructor(Anwansi anwansi_, bytes32 question_) {
        anwansi = anwansi_;
        question = question_;
    }

    /// Send the sum of the payouts with this call. If it is less, the last claims fail.
    function open(string calldata month, bytes32 data) external payable {
        Round storage round = rounds[month];
        require(msg.sender == funder, NotFunder());
        require(round.opened == 0, AlreadyOpen());
        (round.data, round.opened, round.funds) = (data, uint64(block.timestamp), uint128(msg.value));
    }

    function settle(string calldata month, Result calldata result, bytes calldata signatures) external {
        Round storage round = rounds[month];
        require(round.opened != 0 && round.rows == 0, NotOpen());
        anwansi.verify(result, signatures, question, Params.add(0, "month", month), round.data, 0);
        (round.rows, round.count) = (result.rows, result.count);
    }

    function claim(string calldata month, uint256 index, address to, uint128 amount, bytes32[] calldata proof) external {
        Round storage round = rounds[month];
        Rows.check(round.rows, round.count, index, abi.encode(to, amount), proof);
        uint256 bit = 1 << (index & 255);
        require(round.paid[index >> 8] & bit == 0, AlreadyPaid());
        round.paid[index >> 8] |= bit;
        pay(round, to, amount);
    }

    /// Without this, the funds would be locked if the network stopped or the list of signers expired.
    function refund(string calldata month) external {
        Round storage round = rounds[month];
        require(msg.sender == funder, NotFunder());
        require(block.timestamp > round.opened + 90 days, TooEarly());
        pay(round, funder, round.funds);
    }

    function pay(Round storage round, address to, uint128 amount) private {
        require(amount <= round.funds, NoFunds());
        round.funds -= amount;
        (bool sent,) = to.call{value: amount}("");
        require(sent, NotSent());
    }
}
